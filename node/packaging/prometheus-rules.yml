# Alerts about Hearten itself. Send them to people directly, and not through Hearten.
# Every host reports the whole mesh, so the rules take the maximum of each job.
groups:
  - name: hearten
    rules:
      - alert: HeartenAgentDown
        expr: up{job="hearten"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot reach the agent at {{ $labels.instance }}."
          description: "Run `hearten status` on another host."
      - alert: HeartenNoQuorum
        expr: max by (job) (hearten_raft_quorum) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The mesh has no quorum, so most repairs wait."
          description: "`hearten status` shows which voters are missing."
      - alert: HeartenNotificationsFail
        expr: max by (job) (hearten_notifications_failing) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Hearten cannot notify people."
          description: "`hearten status` shows the reason."
      - alert: HeartenNoNotifier
        expr: max by (job) (hearten_notifiers) == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "No notifier is configured."
          description: "See `hearten help notifications`."
      - alert: HeartenFrozenForLong
        expr: max by (job) (hearten_frozen) == 1
        for: 4h
        labels: { severity: warning }
        annotations:
          summary: "Repairs have been frozen for four hours."
          description: "`hearten unfreeze` allows them again."
      - alert: HeartenLeaderUnstable
        expr: max by (job) (changes(hearten_raft_term[15m])) > 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The leader changes often."
          description: "Check the network and the disks of the voters."
      - alert: HeartenRunbookDoesNotHelp
        expr: max by (job, runbook) (increase(hearten_repairs_total{result="not-helped"}[1d])) >= 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Runbook {{ $labels.runbook }} often does not help."
          description: "See `hearten stats --by step`."
