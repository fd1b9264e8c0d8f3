//! The public Rust items that programs may use. This file only has to compile. Never remove a name.

#![allow(deprecated, unused_imports, reason = "old names must exist, also if nothing uses them")]

macro_rules! items {
    ($($module:ident)::+: $($name:ident)+) => {
        const _: () = { use $($module)::+::{$($name as _),+}; };
    };
}

/// Methods without type parameters, and constants.
macro_rules! members {
    ($type:ty: $($name:ident)+) => {
        const _: fn() = || { $(_ = &<$type>::$name;)+ };
    };
}

macro_rules! fields {
    ($type:ty: $($name:ident)+) => {
        const _: fn(&$type) = |value| { $(_ = &value.$name;)+ };
    };
}

/// A struct that programs can build field by field. It must get no other field.
macro_rules! all_fields {
    ($($type:ident)::+: $($name:ident)+) => {
        const _: fn(&$($type)::+) = |value| { let $($type)::+ { $($name: _),+ } = value; };
    };
}

macro_rules! variants {
    ($($type:ident)::+: $($name:ident)+) => {
        const _: () = {
            use $($type)::+ as Enum;
            _ = |value: &Enum| [$(matches!(value, Enum::$name { .. })),+];
        };
    };
}

items!(protocol::agent: Agent AgentConfig Assignment BOOT_ID DeliveryError Input LocalPolicy
    Notification OtherNotice Output PendingFact Proposal RaftStatus RetryAfter TICK Work WorkOrder);
items!(protocol::agent::alarms: Alarm);
members!(protocol::agent::alarms::Alarm: WORDS as_str);
variants!(protocol::agent::alarms::Alarm: AuditConflict BackupFails Cloned DataLost LedgerLarge
    StreamStuck TwoEpochs);
items!(protocol::agent::checks: CheckScheduler);
items!(protocol::agent::checks::manual_run: ManualRunError);
variants!(protocol::agent::checks::manual_run::ManualRunError: NotAuthorised NotMeant Unknown);
members!(protocol::agent::checks::CheckScheduler: bad_in_row bump_since_after due expire next_due
    record_result states verify);
items!(protocol::agent::clock_check: ClockVerdict SKEW_MAX);
members!(protocol::agent::clock_check::ClockVerdict: followed_by may_lead of);
variants!(protocol::agent::clock_check::ClockVerdict: Right Undecided Wrong);
items!(protocol::agent::confirmation: ANSWER_WITHIN HEARTBEAT);
items!(protocol::agent::context: AgentContext);
members!(protocol::agent::context::AgentContext: acting_leader agentless_host_of alarms card
    check_in_problem checks_of_job confirm count doubt has_quorum judge_alerts labels led_by ledger
    log_knows_this_start log_now newest_revision shared_ledger standing stands_for untold
    unwatched_jobs view witness_answer);
items!(protocol::agent::environment: JOIN_TOKEN UMASK);
items!(protocol::agent::evidence_replicas: KEEPERS keepers);
items!(protocol::agent::executor: Worker);
members!(protocol::agent::executor::Worker: new);
items!(protocol::agent::failure_detector::self_health: FACT LATE SelfHealth WINDOW);
members!(protocol::agent::failure_detector::self_health::SelfHealth: is_degraded why);
fields!(protocol::agent::failure_detector::self_health::SelfHealth: times);
items!(protocol::agent::failure_detector::suspicion: SuspicionTracker);
items!(protocol::agent::failure_detector::witnesses: SERVICE_MANAGER);
items!(protocol::agent::leader: Count Leader MISSED_AFTER TestMessageError);
items!(protocol::agent::leader::notification_groups: LONGEST_PAUSE);
members!(protocol::agent::leader::Count: summary verdict);
all_fields!(protocol::agent::leader::Count: affected failing needed passing size unknown);
variants!(protocol::agent::leader::TestMessageError: NotAllowed Route Unknown);
members!(protocol::agent::leader::Leader: is_in_minority is_suspected reach);
items!(protocol::agent::log_clock: LogClock);
members!(protocol::agent::log_clock::LogClock: now observe);
items!(protocol::agent::output: Assignment Notification OtherNotice Output PendingFact Proposal
    Variables Work WorkOrder);
items!(protocol::agent::peer_view: View);
members!(protocol::agent::peer_view::View: changed check failing_peers hear hear_own is_alive
    is_healthy report set_liveness since worst_severity);
fields!(protocol::agent::peer_view::View: dropped);
items!(protocol::agent::quorum_watch: LASTS TURN);
items!(protocol::agent::shared_replica: Verified);
members!(protocol::agent::shared_replica::Verified: new report);
items!(protocol::agent::simulation: Applied);
members!(protocol::agent::simulation::Applied: after before new position);
items!(protocol::agent::surgeon_script: Operation);
all_fields!(protocol::agent::surgeon_script::Operation: attempt incident script);
items!(protocol::agent::voters: Candidate MemberChange Plan Voters is_complete plan);
variants!(protocol::agent::voters::MemberChange: AddLearner RemoveLearner SetVoters);
all_fields!(protocol::agent::voters::Candidate: gone healthy peer raft_id steady zone);
all_fields!(protocol::agent::voters::Plan: change irreplaceable);
all_fields!(protocol::agent::DeliveryError: again perhaps why);
variants!(protocol::agent::RetryAfter: After Later Never);
all_fields!(protocol::agent::AgentConfig: card ledger policy started trust);
variants!(protocol::agent::Input: CheckRan CheckedIn Committed Configured Confirmed EvidenceTaken
    Facts Finished Forwarded Liveness MembersChanged NoticeSent PeerWatchChanged Probed Proposed
    ReportReceived Restored Standing StartRecorded Stopping Suspected TaskDelayed Tick
    WitnessAnswered);
all_fields!(protocol::agent::LocalPolicy: denied_runbooks observe_only);
all_fields!(protocol::agent::RaftStatus: leader leads learners term voters);
all_fields!(protocol::agent::Assignment: attempt content incident index);
all_fields!(protocol::agent::Notification: facts incident job_addresses mesh news notice notifier
    others peer runbook text title);
all_fields!(protocol::agent::OtherNotice: incident notice peer);
variants!(protocol::agent::Output: ChangeMembers CheckIn Confirm Execute Forward Notify Outdated
    Probe Propose Publish RecordStart RequestWitnessProbe RunCheck StepDown Suspect TakeEvidence
    Watch);
variants!(protocol::agent::PendingFact: Boot BudgetRequest BudgetReturn Evidence Leave Pause Report
    Start Stop);
variants!(protocol::agent::Proposal: CallAgain CorrectClock ExpireBudget Forgotten Listening Missed
    Notice Open OpenAgentlessHost OpenJob OpenLadder OpenSilence OpenStorm OpenUnhandled OpenVoter
    Step);
variants!(protocol::agent::Work: Command Fence Heal Http Ssh Wake);
all_fields!(protocol::agent::WorkOrder: attempt incident privileges secrets timeout variables work);
members!(protocol::agent::Agent: adopt begin_at card confirm_clock context detach_attempt
    hand_over_alarm handle has_logged_pauses has_reported hear_verified is_start_in_ledger
    is_suspected ledger log_now new operation_for owes_report pause pauses_of pin_trust
    remember_revision restore_shared set_alarm sleep standing test_message trial view why_not);
items!(protocol::anomaly: Arrivals CheckModels FalseAlarmRate Metric PaceHb QuantileSketch Rhythm
    RunTimes Seasons);
items!(protocol::anomaly::check_models: CheckModels METRICS_MAX short);
items!(protocol::anomaly::fixed_point_log: HALF_AS_MUCH OCTAVE exp2 log2);
items!(protocol::anomaly::forecast: Forecast KEPT_MAX Trend);
members!(protocol::anomaly::forecast::Trend: heads_for note);
all_fields!(protocol::anomaly::forecast::Forecast: after limit);
items!(protocol::anomaly::interarrival: Arrivals BYTES_MAX Taken);
variants!(protocol::anomaly::interarrival::Taken: First Ignored InTime Late);
items!(protocol::anomaly::metric_model: BELIEVED_AFTER BELIEVED_RUNS Expected KEPT_MAX Metric
    Question SEEN_MIN Seen Side);
members!(protocol::anomaly::metric_model::Side: WORDS as_str);
variants!(protocol::anomaly::metric_model::Side: Above Below Both);
all_fields!(protocol::anomaly::metric_model::Question: by_percent learn one_in side);
members!(protocol::anomaly::metric_model::Expected: is_broken_by);
all_fields!(protocol::anomaly::metric_model::Expected: high low ready value);
all_fields!(protocol::anomaly::metric_model::Seen: at expected unusual value);
items!(protocol::anomaly::pacehb_ttl: PaceHb SPAN_SECONDS);
items!(protocol::anomaly::quantile_sketch: FalseAlarmRate POINTS_MAX QuantileSketch);
items!(protocol::anomaly::rhythm: Rhythm);
items!(protocol::anomaly::run_times: RunTimes);
items!(protocol::anomaly::seasonality: Clock Seasons);
members!(protocol::anomaly::seasonality::Clock: after between);
members!(protocol::anomaly::CheckModels: expected judge retain);
members!(protocol::anomaly::Arrivals: begin_again deadline deadline_after is_ready latest observe
    pace patience seen);
members!(protocol::anomaly::Metric: expect kept observe seen);
members!(protocol::anomaly::PaceHb: after after_silence is_late span);
all_fields!(protocol::anomaly::PaceHb: expires last_seen);
members!(protocol::anomaly::FalseAlarmRate: many new);
members!(protocol::anomaly::QuantileSketch: above add halve halve_above halve_below percentile
    seen);
members!(protocol::anomaly::Rhythm: is_irregular observe recent skip_interval usual);
members!(protocol::anomaly::RunTimes: limit observe);
members!(protocol::anomaly::Seasons: clock passed);
items!(protocol::audit::chain_check: ChainCheck Problem);
variants!(protocol::audit::chain_check::Problem: Added Changed Forged Gap Missing OutOfOrder
    Rewritten Unlinked Unreadable);
members!(protocol::audit::chain_check::ChainCheck: compare_with finish new push_unreadable report);
items!(protocol::audit::checkpoint: Checkpoint);
members!(protocol::audit::checkpoint::Checkpoint: is_signed_by signed_bytes);
all_fields!(protocol::audit::checkpoint::Checkpoint: head signature);
items!(protocol::audit::rejections: Rejection Rejections TEXT_BYTES_MAX);
all_fields!(protocol::audit::rejections::Rejection: at caller count kind reason);
members!(protocol::audit::rejections::Rejections: add oldest_first);
items!(protocol::audit::signature_check: SignatureCheck);
members!(protocol::audit::signature_check::SignatureCheck: new push);
items!(protocol::codec: CodecError LIMIT_BYTES VERSION decode decode_within encode size);
variants!(protocol::codec::CodecError: Empty Malformed Version);
items!(protocol::document: Action AgentlessHost AggregateProbe Ahead AlertProbe Approve Argument
    Begin Bounds Breaker By Case Channel Check CheckIn CheckInMethod Collect Condition DiskProbe
    Document Effect Escalate EvidenceItem Expiry FactKind Fence FileProbe GROUP_MIN Given Host
    HostFacts HostLabel HttpCall HttpProbe IcmpProbe JobProbe Jobs LOCAL_STEPS_MAX Ladder
    LadderLevel LaterSettings Limits LoadProbe Login Mail Maintenance Mapping Measured Mechanism
    MeshProbe MeshSettings Mode Notifier On OnUnknown Param ParamKind ParamSource Pattern
    PluginProbe Policy Power Probe ProcessProbe Quiet Quorum Repeat Retry Rollout Route Runbook
    Schedule Scope Security Selector ServiceHours Setting Severity SignalField SilencePolicy
    SmartProbe Ssh Step StepOptions Stream Template TemplateError TextMatch Thresholds Tls
    TlsOptions Unusual Wake Where);
items!(protocol::document::agentless_host: AgentlessHost CLAIM_WITHIN hash_of);
items!(protocol::document::anomaly: Ahead Unusual);
items!(protocol::document::bundle: BUNDLE_BYTES_MAX Bundle Canary MESSAGE_BYTES_MAX SignedBundle
    Source);
all_fields!(protocol::document::bundle::Source: file text);
members!(protocol::document::bundle::Bundle: files_hash new sign signed_bytes);
all_fields!(protocol::document::bundle::Bundle: canary mesh message revision sources terms valid);
all_fields!(protocol::document::bundle::Canary: hosts stable);
members!(protocol::document::bundle::SignedBundle: is_authorised valid_signatures without_texts);
all_fields!(protocol::document::bundle::SignedBundle: bundle signatures);
items!(protocol::document::check: Check Override);
all_fields!(protocol::document::check::Override: check selector);
items!(protocol::document::command: Command quoted);
members!(protocol::document::command::Command: texts);
variants!(protocol::document::command::Command: Argv Script);
items!(protocol::document::diff: Change ChangeKind difference);
all_fields!(protocol::document::diff::Change: key kind);
members!(protocol::document::diff::ChangeKind: WORDS as_str);
variants!(protocol::document::diff::ChangeKind: Added Changed Removed);
items!(protocol::document::evidence: Collect EvidenceItem SNAPSHOT_WITHIN);
items!(protocol::document::host: Host HostFacts);
items!(protocol::document::host_power: Argument Fence Given Power Ssh Wake parse_mac);
items!(protocol::document::ladder: Ladder LadderLevel PLAN_STEPS_MAX Scope is_made_of);
items!(protocol::document::later_formats: START_DELAY TIME_TO_RECOVER);
items!(protocol::document::maintenance: Maintenance Schedule ScheduleError SilencePolicy
    check_recurring);
variants!(protocol::document::maintenance::ScheduleError: Cron Never TimeZone);
items!(protocol::document::notification_policy: Escalate Policy Quiet Route Severity);
items!(protocol::document::notifier: Bounds Channel CheckIn CheckInMethod GROUP_MIN LaterSettings
    Limits MeshSettings Notifier Where);
items!(protocol::document::params: VALUE_BYTES_MAX fits pattern);
items!(protocol::document::parse: TABLES parse parse_tests);
items!(protocol::document::parse::part: Parsed);
members!(protocol::document::parse::part::Parsed: has_time_zone);
fields!(protocol::document::parse::part::Parsed: column document file line);
items!(protocol::document::privileges: Privileges Resources StepSecrets);
members!(protocol::document::privileges::Privileges: is_restricted);
all_fields!(protocol::document::privileges::Privileges: group no_new_privs resources user);
all_fields!(protocol::document::privileges::Resources: cpu_time file_size_bytes memory_bytes
    open_files processes);
items!(protocol::document::probe: AggregateProbe AlertProbe DiskProbe Expiry FactKind FileProbe
    HostLabel HttpProbe IcmpProbe JobProbe Jobs LoadProbe PluginProbe Probe ProcessProbe Quorum
    RunTime SETTINGS_DEPTH_MAX Setting SmartProbe TextMatch Thresholds TlsOptions);
variants!(protocol::document::probe::RunTime: AtMost Learned);
items!(protocol::document::problem: PROBLEMS_KEPT Problem Problems did_you_mean nearest);
all_fields!(protocol::document::problem::Problem: column file hint key line message);
members!(protocol::document::problem::Problems: list more);
items!(protocol::document::regex: PATTERN_BYTES_MAX Pattern);
items!(protocol::document::runbook: Action Approve BACKOFF_MAX Breaker By Effect HttpCall
    LOCAL_STEPS_MAX Level Mode On OnUnknown Param ParamKind ParamSource Repeat Retry Rollout Runbook
    SignalField Step StepOptions);
all_fields!(protocol::document::runbook::Level: name number runbook target);
items!(protocol::document::schema: DURATION DURATION_MAX DURATION_OR_ZERO Form Key Table Value);
members!(protocol::document::schema::Table: key);
all_fields!(protocol::document::schema::Table: doc header keys one_of);
members!(protocol::document::schema::Key: EMPTY example_toml);
all_fields!(protocol::document::schema::Key: default doc example name needs required value);
members!(protocol::document::schema::Value: bounds description table to_toml);
variants!(protocol::document::schema::Value: Any Boolean Choice Command Decimal Duration Either List
    Map Number OneOrMore Selector Table Tables Text True);
members!(protocol::document::schema::Form: new secret);
all_fields!(protocol::document::schema::Form: check is_secret what);
items!(protocol::document::selector: Condition Selector);
items!(protocol::document::self_check: Measured MeshProbe Spans clock_off);
members!(protocol::document::self_check::Spans: judge);
all_fields!(protocol::document::self_check::Spans: fail warn);
items!(protocol::document::service_hours: ServiceHours);
items!(protocol::document::signatures: Endorsed OperatorSignature SignedRevision Terms sign_bytes);
all_fields!(protocol::document::signatures::OperatorSignature: key signature);
members!(protocol::document::signatures::Terms: signatures_needed);
all_fields!(protocol::document::signatures::Terms: needs_review scope);
members!(protocol::document::signatures::SignedRevision: is_authorised valid_signatures);
all_fields!(protocol::document::signatures::SignedRevision: files number signatures terms valid);
members!(protocol::document::signatures::Endorsed: hash of);
items!(protocol::document::smtp: JobRecipients Login Mail Security);
all_fields!(protocol::document::smtp::JobRecipients: allowed refused);
items!(protocol::document::source_text: Written removal written);
all_fields!(protocol::document::source_text::Written: document file text);
items!(protocol::document::stream: Begin Case Mapping Mechanism Stream Tls);
items!(protocol::document::template: ALERT Facts JOB LABEL MESH_ID PLACES PROBLEM TEMPLATE_BYTES_MAX
    Template TemplateError USUAL_TEXT USUAL_TITLE);
items!(protocol::document::test: About Ending Expected Fate Given Happens JobCall OperatorAction
    Place Played Stands Test Turn What Worker);
items!(protocol::document::test::reference: read_tests);
all_fields!(protocol::document::test::Test: expect expect_no file finally given lasts name peers
    place steps);
all_fields!(protocol::document::test::Place: column line);
all_fields!(protocol::document::test::Given: at peers place what);
variants!(protocol::document::test::Happens: Check Deed Fate Job Maintenance);
variants!(protocol::document::test::JobCall: Metric Signal);
members!(protocol::document::test::Fate: WORDS as_str);
variants!(protocol::document::test::Fate: AgentDown Back Stopped Unreachable);
members!(protocol::document::test::OperatorAction: WORDS as_str is_about_peers);
variants!(protocol::document::test::OperatorAction: Approve Close Deny Freeze Unfreeze);
all_fields!(protocol::document::test::Played: attempt ends helps peer place runbook step takes);
all_fields!(protocol::document::test::Expected: after peer place what within);
variants!(protocol::document::test::What: Held Incident Notice Step);
variants!(protocol::document::test::Worker: Any Peer);
variants!(protocol::document::test::About: Check Ladder Notifier Runbook Silence Storm Unhandled
    Vote);
members!(protocol::document::test::Turn: WORDS as_str);
variants!(protocol::document::test::Turn: Closed HandedOver Opened Resolved);
all_fields!(protocol::document::test::Ending: about attempts count held incident peer place);
variants!(protocol::document::test::Stands: In Nowhere);
items!(protocol::document::valid_documents: SignedList ValidDocuments);
members!(protocol::document::valid_documents::ValidDocuments: by_revision change hash names);
members!(protocol::document::valid_documents::SignedList: is_authorised);
all_fields!(protocol::document::valid_documents::SignedList: revision valid);
items!(protocol::document::validate: DOCUMENTS_MAX parse_bundle read_bundle validate);
members!(protocol::document::AgentlessHost: is_served_by);
all_fields!(protocol::document::AgentlessHost: address claim_within labels name surgeon);
members!(protocol::document::Ahead: is_about);
all_fields!(protocol::document::Ahead: metric verdict within);
members!(protocol::document::Unusual: is_about new question);
all_fields!(protocol::document::Unusual: by_percent learn metric one_in side verdict);
members!(protocol::document::Check: ALERT_EVERY EVERY for_host new override_for stale_after
    variants);
all_fields!(protocol::document::Check: ahead depends_on every fail_after flapping jitter name
    overrides owner pass_after probe selector service_hours severity stale_after timeout unusual);
members!(protocol::document::Collect: as_str);
variants!(protocol::document::Collect: Files Filesystems Journal Processes Run Snapshot Sockets);
all_fields!(protocol::document::EvidenceItem: collect redact timeout);
all_fields!(protocol::document::Host: address description labels name);
members!(protocol::document::HostFacts: check_address check_text label reported signed);
fields!(protocol::document::HostFacts: address document labels name);
variants!(protocol::document::Argument: Secret Text);
members!(protocol::document::Fence: resolve);
all_fields!(protocol::document::Fence: agent params power);
members!(protocol::document::Given: resolve);
variants!(protocol::document::Given: Label Literal Secret);
members!(protocol::document::Power: WORDS as_str);
variants!(protocol::document::Power: Off On Reboot);
all_fields!(protocol::document::Ssh: command key port user);
members!(protocol::document::Wake: resolve);
all_fields!(protocol::document::Wake: broadcast mac);
members!(protocol::document::Ladder: level level_of level_of_silence);
all_fields!(protocol::document::Ladder: levels name quiesce selector tries);
all_fields!(protocol::document::LadderLevel: checks host name runbook scope);
members!(protocol::document::Scope: text);
variants!(protocol::document::Scope: Group Mesh Peer);
all_fields!(protocol::document::Maintenance: name reason schedule selector);
members!(protocol::document::Schedule: covers);
variants!(protocol::document::Schedule: Once Recurring);
all_fields!(protocol::document::SilencePolicy: longest selector via);
all_fields!(protocol::document::Escalate: after to);
members!(protocol::document::Policy: quiet_until);
all_fields!(protocol::document::Policy: escalate quiet recovery repairs repeat);
all_fields!(protocol::document::Quiet: except when);
members!(protocol::document::Route: fits is_for_all);
all_fields!(protocol::document::Route: notify runbooks selector severities);
members!(protocol::document::Severity: WORDS as_str told);
variants!(protocol::document::Severity: Critical Info Warning);
members!(protocol::document::Bounds: DEFAULT NONE);
all_fields!(protocol::document::Bounds: at_once at_once_per_zone min_healthy_percent per_hour
    share_percent);
members!(protocol::document::Channel: kind routes);
variants!(protocol::document::Channel: Command Mail Ntfy PagerDuty Route SignedWebhook Slack
    Webhook);
all_fields!(protocol::document::CheckIn: every method url);
members!(protocol::document::CheckInMethod: WORDS as_str);
variants!(protocol::document::CheckInMethod: Get Post);
fields!(protocol::document::LaterSettings: alerts_expire_after);
all_fields!(protocol::document::Limits: mesh per_label);
all_fields!(protocol::document::MeshSettings: budget_lifetime check_in keep_incidents notify_on_hold
    restart_grace signed_labels silences storm_at_least storm_calm storm_share_percent storm_window
    voter_gone_after voters_max web_url witnesses);
members!(protocol::document::Notifier: is_a_way);
all_fields!(protocol::document::Notifier: body channel name policy text title);
variants!(protocol::document::Where: At Secret);
all_fields!(protocol::document::AggregateProbe: check quorum);
members!(protocol::document::AlertProbe: fits host_texts);
all_fields!(protocol::document::AlertProbe: host labels);
all_fields!(protocol::document::DiskProbe: inodes path used);
members!(protocol::document::Expiry: judge);
all_fields!(protocol::document::Expiry: fail warn);
members!(protocol::document::FactKind: WORDS as_str);
variants!(protocol::document::FactKind: Filesystems Processes Sockets Units);
all_fields!(protocol::document::FileProbe: max_age min_bytes path);
variants!(protocol::document::HostLabel: Any Named Part Usual);
all_fields!(protocol::document::HttpProbe: body status tls_expires_within url);
all_fields!(protocol::document::IcmpProbe: count host loss_percent rtt_millis);
all_fields!(protocol::document::JobProbe: failing_for forget_after jobs regular run_time uuid);
variants!(protocol::document::Jobs: Job Those);
all_fields!(protocol::document::LoadProbe: minutes per_cpu_hundredths);
all_fields!(protocol::document::PluginProbe: argv facts settings);
members!(protocol::document::Probe: has_metrics kind);
variants!(protocol::document::Probe: Aggregate Alert Command Disk File Http HttpWith Icmp Job Load
    Memory Mesh Mount Plugin Process Smart Tcp Unit);
members!(protocol::document::ProcessProbe: judge);
all_fields!(protocol::document::ProcessProbe: max min name pattern user);
members!(protocol::document::Quorum: of);
variants!(protocol::document::Quorum: AtLeast AtLeastPercent);
variants!(protocol::document::Setting: Integer List Number Table Text Truth);
all_fields!(protocol::document::SmartProbe: defects device device_type temperature_celsius
    wear_percent);
members!(protocol::document::TextMatch: fits);
variants!(protocol::document::TextMatch: Contains Matches);
members!(protocol::document::Thresholds: judge);
all_fields!(protocol::document::Thresholds: fail warn);
fields!(protocol::document::TlsOptions: ca insecure server_name);
members!(protocol::document::Pattern: as_str fits parse part);
members!(protocol::document::Action: command);
variants!(protocol::document::Action: Fence Heal Http Notify Run RunWith Ssh Wake);
all_fields!(protocol::document::Approve: by command_line within);
all_fields!(protocol::document::Breaker: failures within);
members!(protocol::document::By: WORDS as_str);
variants!(protocol::document::By: Affected Leader Neighbor);
variants!(protocol::document::Effect: Idempotent Once Unsaid);
members!(protocol::document::HttpCall: texts);
all_fields!(protocol::document::HttpCall: answer_contains body headers method status url);
members!(protocol::document::Mode: WORDS as_str);
variants!(protocol::document::Mode: Ask Auto Shadow);
members!(protocol::document::On: check is_like);
variants!(protocol::document::On: Check Ladder Operator Peer StartedCheck);
members!(protocol::document::OnUnknown: WORDS as_str);
variants!(protocol::document::OnUnknown: Ask Retry);
all_fields!(protocol::document::Param: default from kind name pattern);
variants!(protocol::document::ParamKind: Boolean Number OneOf Text);
variants!(protocol::document::ParamSource: Alert Document Job Label Signal);
all_fields!(protocol::document::Repeat: times within);
members!(protocol::document::Retry: NONE wait);
variants!(protocol::document::Retry: Times Until);
members!(protocol::document::Rollout: WORDS as_str);
variants!(protocol::document::Rollout: Canary Parallel);
members!(protocol::document::Runbook: answers limits_helpful_steps local_steps);
all_fields!(protocol::document::Runbook: bounds breaker cooldown evidence lock mildest mode name on
    on_unknown owner params priority repeat rollout selector sequence severity steps);
variants!(protocol::document::SignalField: Check Summary Verdict);
members!(protocol::document::Step: is_for_some_neighbors leaves_it_off needs_agent on_unknown
    options tells time_to_recover);
all_fields!(protocol::document::Step: action approve by count effect level name needs on_unknown
    privileges reboot retry secrets selector settle timeout undo verify without_quorum);
fields!(protocol::document::StepOptions: replaces_host umask);
members!(protocol::document::Condition: fits is);
variants!(protocol::document::Condition: Matches NoneOf OneOf);
members!(protocol::document::Selector: fits overlaps scope);
variants!(protocol::document::Measured: Clock Disk Follower Leader NotMine Nothing Voters);
members!(protocol::document::MeshProbe: as_str judge);
variants!(protocol::document::MeshProbe: Clock Disk Follower Leader Voters);
members!(protocol::document::ServiceHours: closed_until cover);
all_fields!(protocol::document::ServiceHours: except time_zone times);
all_fields!(protocol::document::Login: password user);
members!(protocol::document::Mail: job_recipients);
all_fields!(protocol::document::Mail: ca from host login notify_domains port security to);
members!(protocol::document::Security: WORDS as_str port);
variants!(protocol::document::Security: Open StartTls Tls);
members!(protocol::document::Begin: WORDS as_str);
variants!(protocol::document::Begin: Earliest Latest);
all_fields!(protocol::document::Case: at is);
all_fields!(protocol::document::Mapping: fires labels list over set summary time);
members!(protocol::document::Mechanism: WORDS as_str);
variants!(protocol::document::Mechanism: Plain ScramSha256 ScramSha512);
all_fields!(protocol::document::Stream: begin brokers login mapping name tls topic);
all_fields!(protocol::document::Tls: ca);
members!(protocol::document::Template: as_str parse);
variants!(protocol::document::TemplateError: Empty TooLong Unknown);
members!(protocol::document::Document: check_scope key);
variants!(protocol::document::Document: AgentlessHost Check Host Ladder Limits Maintenance Mesh
    MeshWith Notifier Remove Runbook Stream);
items!(protocol::explain: Sentence Waiting fact_name line signal still_in_effect story waiting);
items!(protocol::explain::dry_run: Answer Plan PlannedStep plan planned);
all_fields!(protocol::explain::dry_run::PlannedStep: by does notes step);
all_fields!(protocol::explain::dry_run::Answer: refusal rule);
all_fields!(protocol::explain::dry_run::Plan: answers steps);
items!(protocol::explain::why_not: Reason WhyNot);
members!(protocol::explain::why_not::Reason: WORDS as_str);
variants!(protocol::explain::why_not::Reason: AboutToBegin ClosedIncident CoolDown Flapping Frozen
    Limit Maintenance Milder Muted NoLeader NoRunbook NotForThisPeer NotHeard NotOftenEnough
    NotRunning OpenIncident Passing ProbeBroken Quiescing SelectorDoesNotFit ServiceHours StormBrake
    UnknownCheck);
all_fields!(protocol::explain::why_not::WhyNot: incident reason text until);
all_fields!(protocol::explain::Waiting: code rule text until);
all_fields!(protocol::explain::Sentence: at text);
items!(protocol::fault_injection: InjectedBug is_active);
members!(protocol::fault_injection::InjectedBug: WORDS as_str);
variants!(protocol::fault_injection::InjectedBug: BrakeForgotten BudgetsNotCounted
    CoolDownByWallClock DeadServiceWaits DeafnessForgotten DeafnessLearned FencedWithoutProbe
    LimitsOfTheLeaderAlone LostVoterForgotten NoTimeToStart NoticeRepeated OffsetAfterWords
    OffsetBeforeWords OffsetNotCompared QuorumOffByOne RationedProofOnly ResolvedUnverified
    SnapshotWithoutLimits StaleTermTaken StartNotKept WitnessCountedTwice);
items!(protocol::ledger: Freeze Ledger MaintenanceWindow Mesh Token may_forward);
items!(protocol::ledger::agentless_hosts: AgentlessHosts HANDING_OVER hash_of);
members!(protocol::ledger::agentless_hosts::AgentlessHosts: has is_claimed_by knows waits);
items!(protocol::ledger::alert_silences: StoredSilence);
all_fields!(protocol::ledger::alert_silences::StoredSilence: silence updated_at via);
items!(protocol::ledger::alerts: ALERTS_MAX Alerts Firing WORDS_MAX);
members!(protocol::ledger::alerts::Firing: fires_at until);
fields!(protocol::ledger::alerts::Firing: alert since);
members!(protocol::ledger::alerts::Alerts: all_dated dated fires firing is_news kept);
items!(protocol::ledger::apply::assignments: ATTEMPT_MARGIN);
items!(protocol::ledger::apply::attempts: OUTPUTS_KEPT_MAX OUTPUT_BYTES_MAX OUTPUT_CUT_BYTES);
items!(protocol::ledger::apply::incident_closing: OVER);
items!(protocol::ledger::apply::notification_routing: CALLS_MAX);
items!(protocol::ledger::apply::operator_commands: REASON_BYTES_MAX);
items!(protocol::ledger::apply::reboots: BOOT_ID_BYTES_MAX);
items!(protocol::ledger::apply::recovery: Recovery);
all_fields!(protocol::ledger::apply::recovery::Recovery: at endorsed host reached reason trust);
items!(protocol::ledger::apply::silent_peers: WITNESSES_MIN);
items!(protocol::ledger::budgets: Budget);
members!(protocol::ledger::budgets::Budget: ids reserved_for until);
all_fields!(protocol::ledger::budgets::Budget: expired_at incident lifetime request);
items!(protocol::ledger::change_impact: ChangeImpact touched);
all_fields!(protocol::ledger::change_impact::ChangeImpact: incidents peers);
items!(protocol::ledger::changes: Change ChangeKind Changes NamedSignature Signer);
all_fields!(protocol::ledger::changes::Signer: is_browser key name);
members!(protocol::ledger::changes::ChangeKind: WORDS as_str is_unsigned);
variants!(protocol::ledger::changes::ChangeKind: Acknowledge Apply Approve ChangeOperators
    ChangeTrust Close CorrectClock CreateSilence CreateToken Deny EndAlert EndMaintenance
    ExpireSilence Found Freeze Pause Propose Recover Reject RemoveHost ReplaceHost RunRunbook
    StartMaintenance Unfreeze Unpause Upgrade);
all_fields!(protocol::ledger::changes::NamedSignature: key name signature);
members!(protocol::ledger::changes::Change: operators size_bytes);
all_fields!(protocol::ledger::changes::Change: at detail host kind reason signatures signed
    subject);
members!(protocol::ledger::changes::Changes: after contradicts head head_at newest_first);
items!(protocol::ledger::documents: DocumentStore Revision);
all_fields!(protocol::ledger::documents::Revision: at bundle by changes files number);
members!(protocol::ledger::documents::DocumentStore: agentless_host_of agentless_hosts
    alert_lifetime canary check checks closed_until documents forgets_after forgets_soonest
    has_limits has_notifiers host hosts labels_of ladder ladder_for ladders limits maintenances
    may_restart next_bundle notifier notifiers oldest_revision origin revision revision_numbered
    revisions rollback runbook runbook_for runbooks settings signed_list stable_revision stream
    streams valid_at written_at);
items!(protocol::ledger::history_size: GROWTH_BYTES_MAX HISTORY_BYTES_MAX LEDGER_BYTES_WARNING);
items!(protocol::ledger::incident: ANALYSIS_MAX ATTEMPTS_PER_STEP_MAX ApprovalRequest Attempt
    CANDIDATES_MAX CooldownKey EVIDENCE_MARGIN Fact Incident Notice NotificationKind Reboot Subject
    TimelineEntry);
members!(protocol::ledger::incident::Subject: name of);
variants!(protocol::ledger::incident::Subject: Check Job Ladder Notifier Operator Silence Storm
    Unhandled Vote);
all_fields!(protocol::ledger::incident::ApprovalRequest: step until);
members!(protocol::ledger::incident::Attempt: outcome);
all_fields!(protocol::ledger::incident::Attempt: assigned_at boot_id ended_at number part reboot
    report start_by step term until worker);
variants!(protocol::ledger::incident::Fact: Acknowledged AlertEnded Approved ApprovedInBrowser
    Assigned Called Claimed Closed Denied EvidenceTaken HandedOver Held Lost Merged NotRebooted
    Notified Opened Rebooted Replaced Reported Resolved Restarted Skipped StartedLocally Withdrawn);
members!(protocol::ledger::incident::Notice: severity);
all_fields!(protocol::ledger::incident::Notice: done due_at news notifier number);
members!(protocol::ledger::incident::NotificationKind: WORDS as_str is_bad_news is_call is_end);
variants!(protocol::ledger::incident::NotificationKind: Asked Called Closed Recurring Repaired
    Resolved);
variants!(protocol::ledger::incident::Reboot: Awaited Missed NotMeant Seen);
all_fields!(protocol::ledger::incident::TimelineEntry: at by fact);
members!(protocol::ledger::incident::Incident: awaits_reboot calls_by_itself cooldown_key
    ended_half_way evidence_taker handed_over_at has_notified in_flight is_acknowledged is_on_hold
    is_uncovered is_under_repair job_addresses ladder last_attempt latest_target local_steps
    may_clear needs_approval needs_the_host_back next_step next_target notices_due place_after
    reboot_due repaired_by settles_until step steps_in_effect stuck succeeded target_of
    time_to_recover tried_by wants_evidence was_helped_by was_repaired was_started worker_of);
all_fields!(protocol::ledger::incident::Incident: all_steps_done approved asked attempts closed_at
    evidence evidence_until has_analysis held id next_part next_step_index not_before notices
    opened_at opened_by owner peer plan restarts revision severity source_labels state timeline
    trigger);
items!(protocol::ledger::incident_store: IncidentStore);
members!(protocol::ledger::incident_store::IncidentStore: can_open is_silent latest_about
    notices_due open_about_job open_incidents open_on_ladder silence_of);
items!(protocol::ledger::jobs: Deadline FAILURE_DAYS Failures Feed Forgotten HISTORY_MAX JOBS_MAX
    Job JobProblem JobRules JobStore Learned Point Quiet RETRIES_WITHIN Run Told TroubleKind
    WORDS_MAX);
all_fields!(protocol::ledger::jobs::Deadline: at of_run);
all_fields!(protocol::ledger::jobs::Forgotten: at silent);
members!(protocol::ledger::jobs::Failures: lately);
members!(protocol::ledger::jobs::Job: closed_until deadline facts has_time health is_quiet
    is_subject_of is_waited_for metric_values namespace run_limit silent_since told_as
    usual_interval waits_for);
fields!(protocol::ledger::jobs::Job: body checkins declared failed_with failures feed given_back id
    labels last lately learned made_at misses name pace paused quiet ran_for recent rhythm rules run
    snoozed_until text trouble uuid version waits_from);
fields!(protocol::ledger::jobs::Run: began id);
all_fields!(protocol::ledger::jobs::Told: at signal);
members!(protocol::ledger::jobs::Learned: arrivals pace);
variants!(protocol::ledger::jobs::Learned: Arrivals PaceHb);
members!(protocol::ledger::jobs::Feed: verdict_on);
all_fields!(protocol::ledger::jobs::Feed: at elapsed health history then ttl value);
all_fields!(protocol::ledger::jobs::Point: at health predicted value);
all_fields!(protocol::ledger::jobs::Quiet: lasts until);
members!(protocol::ledger::jobs::JobProblem: lasts_since);
fields!(protocol::ledger::jobs::JobProblem: began kind since told unbroken_since);
members!(protocol::ledger::jobs::TroubleKind: is_failure);
variants!(protocol::ledger::jobs::TroubleKind: Failed Irregular Missed Overran);
all_fields!(protocol::ledger::jobs::JobRules: regular run_time service_hours);
members!(protocol::ledger::jobs::JobStore: deadline find forgotten has_room is_empty job jobs lacks
    len listens_every named not_before troubled with_uuid);
items!(protocol::ledger::members: Roster);
members!(protocol::ledger::members::Roster: agentless_hosts by_name current_or_former
    hears_a_minority hosts is_agentless is_for_surgeons is_running labels_of may_act_as_neighbor
    member members name running selected);
items!(protocol::ledger::outcome: Effect Outcome);
variants!(protocol::ledger::outcome::Effect: Done Opened PassedOver Revision);
items!(protocol::ledger::proposals: OpenProposal PROPOSALS_MAX PROPOSAL_LIFETIME);
all_fields!(protocol::ledger::proposals::OpenProposal: at by proposal rejected);
items!(protocol::ledger::recent_repairs: Begun HOUR Memory Tried);
all_fields!(protocol::ledger::recent_repairs::Begun: at peer runbook);
all_fields!(protocol::ledger::recent_repairs::Tried: at helped incident);
members!(protocol::ledger::recent_repairs::Memory: begun failures on_peer);
items!(protocol::ledger::record_limits: ORDER_BYTES_MAX SIGNATURES_MAX TRUST_BYTES_MAX
    VERSION_BYTES_MAX check_size);
items!(protocol::ledger::repair_rules: NEEDED_FOR RULES Rule maintenance may_notify passed_over
    permit rules);
members!(protocol::ledger::repair_rules::Rule: permits);
fields!(protocol::ledger::repair_rules::Rule: name);
items!(protocol::ledger::replacements: JOINS_WITHIN Replacement);
fields!(protocol::ledger::replacements::Replacement: verifying_key);
items!(protocol::ledger::revisions: REVISIONS_KEPT);
items!(protocol::ledger::rollback_proof: RollbackProof);
members!(protocol::ledger::rollback_proof::RollbackProof: of proves);
items!(protocol::ledger::statistics: DAY DAYS_MAX Grouping Tally);
members!(protocol::ledger::statistics::Grouping: WORDS as_str);
variants!(protocol::ledger::statistics::Grouping: Check Day Host Label Plugin Problem Runbook Step
    Zone);
members!(protocol::ledger::statistics::Tally: mean);
fields!(protocol::ledger::statistics::Tally: count helped last notified);
items!(protocol::ledger::step_facts: check_step);
items!(protocol::ledger::storm_brake: Brake Extent UNHEARD_MIN ZONE_PEERS_MIN);
all_fields!(protocol::ledger::storm_brake::Brake: incident latest since);
variants!(protocol::ledger::storm_brake::Extent: Share Zone);
items!(protocol::ledger::stream_offsets: PARTITIONS_MAX Place Streams);
all_fields!(protocol::ledger::stream_offsets::Place: lost next read_at reason skipped taken);
members!(protocol::ledger::stream_offsets::Streams: of place);
members!(protocol::ledger::Mesh: check_proposers check_role check_signatures knows name operator
    operators signer);
all_fields!(protocol::ledger::Mesh: endorsed id trust);
all_fields!(protocol::ledger::Token: grant order used);
all_fields!(protocol::ledger::Freeze: reason since);
members!(protocol::ledger::MaintenanceWindow: is_for);
all_fields!(protocol::ledger::MaintenanceWindow: peers reason selector since until);
members!(protocol::ledger::Ledger: admissible agentless_hosts alert_fits alerts apply
    approved_upgrade as_if_ordered assignable attested brake braking budget budget_for budgets
    budgets_of calls_to_come calm_at changes check_feature check_for check_open check_readable
    check_schedule claimable documents_for facts fallen format frozen has has_bad_store
    has_carried_out has_default_limits incident_store incidents is_suspended job_store lacks_host
    last_at library likely_cause may_vote memory mesh next_trust notices_due open_incidents
    pauses_of position proposals read_documents recalls_budgets recent_incidents recover replaceable
    replacement reserved revision_for revisions_in_use roster routed settings silenced silences
    silences_of silent_since_unfreeze skip statistics storm_among streams tokens unbraked
    unfrozen_at unknown_host unmatched_alerts windows);
items!(protocol::record: AttemptReport Author DeliveryStatus Entry EvidenceSummary Failing Founding
    Missing Position ProbeResult Record Silence StormCause TokenGrant TokenId Trigger Unhandled
    WitnessReport);
items!(protocol::record::alert_silence: AlertSilence Matcher);
members!(protocol::record::alert_silence::AlertSilence: conditions is_active reason validate);
all_fields!(protocol::record::alert_silence::AlertSilence: comment created_by ends_at id matchers
    starts_at);
members!(protocol::record::alert_silence::Matcher: is_regex matches new value);
fields!(protocol::record::alert_silence::Matcher: is_equal name);
items!(protocol::record::budget: BudgetRequest JOURNAL_OUTPUT_BYTES_MAX Journal);
all_fields!(protocol::record::budget::BudgetRequest: agent asked_at check renews);
all_fields!(protocol::record::budget::Journal: evidence is_solved reports since summary verdict);
items!(protocol::record::epoch: Epoch EpochActivity EpochEnd EpochId Meeting);
members!(protocol::record::epoch::EpochId: FIRST);
members!(protocol::record::epoch::Epoch: follows meet);
all_fields!(protocol::record::epoch::Epoch: id replaces revision started_by);
variants!(protocol::record::epoch::EpochEnd: Discarded Lost);
all_fields!(protocol::record::epoch::EpochActivity: has_quorum last_at);
variants!(protocol::record::epoch::Meeting: Conflict Join Stay);
items!(protocol::record::evidence_request: AccessDenied EvidenceRequest SignedEvidenceRequest);
members!(protocol::record::evidence_request::EvidenceRequest: sign signed_bytes);
all_fields!(protocol::record::evidence_request::EvidenceRequest: expires incident mesh reader);
members!(protocol::record::evidence_request::SignedEvidenceRequest: verify);
all_fields!(protocol::record::evidence_request::SignedEvidenceRequest: request signature);
variants!(protocol::record::evidence_request::AccessDenied: Expired NoOperator OtherReader
    OutOfScope);
items!(protocol::record::operator_command: Action Binary Order SignedOrder);
members!(protocol::record::operator_command::Action: is_for_browsers risk);
variants!(protocol::record::operator_command::Action: Acknowledge Approve ApproveRequest Close
    CreateToken Deny EndAlert EndMaintenance Freeze RejectProposal RemovePeer RunRunbook
    StartMaintenance Unfreeze Upgrade);
all_fields!(protocol::record::operator_command::Binary: bytes sha256 version);
members!(protocol::record::operator_command::Order: sign signed_bytes);
all_fields!(protocol::record::operator_command::Order: action expires mesh nonce);
members!(protocol::record::operator_command::SignedOrder: approved_binary is_authorised is_intact
    signatures valid_signatures);
all_fields!(protocol::record::operator_command::SignedOrder: order reviews signature);
items!(protocol::record::pause: PAUSE_MAX Pause PauseSource);
members!(protocol::record::pause::PauseSource: WORDS as_str);
variants!(protocol::record::pause::PauseSource: Apt Manual);
members!(protocol::record::pause::Pause: validate);
fields!(protocol::record::pause::Pause: except lasts reason source);
items!(protocol::record::proposal: Proposal);
members!(protocol::record::proposal::Proposal: add id is_signed_by missing risk signatures
    signed_bytes);
variants!(protocol::record::proposal::Proposal: Documents Order Trust);
items!(protocol::record::trust_document: SignedTrust TokenVote TrustChain TrustDocument TrustError
    VOTERS_BY_TOKEN);
members!(protocol::record::trust_document::TrustDocument: first mesh_id new sign signed_bytes
    validate);
all_fields!(protocol::record::trust_document::TrustDocument: browsers continues epoch mesh nonce
    trust voters);
all_fields!(protocol::record::trust_document::SignedTrust: document signatures);
members!(protocol::record::trust_document::TokenVote: signed_bytes);
all_fields!(protocol::record::trust_document::TokenVote: order peer public_key signature);
variants!(protocol::record::trust_document::TrustError: Invalid NoVoters NotSigned Old OtherEpoch
    OtherHistory OtherMesh UnprovenVote);
members!(protocol::record::trust_document::TrustChain: accept admit believes found learn may_vote
    mesh_id newest next owner verify voters);
items!(protocol::record::upgrade: APPROVAL_HOLDS Instruction InstructionError SignedInstruction
    TrialLimits UpgradeStep);
all_fields!(protocol::record::upgrade::TrialLimits: undecided_for unhealthy_for);
variants!(protocol::record::upgrade::UpgradeStep: Fetch Keep RollBack Try);
members!(protocol::record::upgrade::Instruction: signed_bytes);
all_fields!(protocol::record::upgrade::Instruction: approval host run step);
members!(protocol::record::upgrade::SignedInstruction: verify);
all_fields!(protocol::record::upgrade::SignedInstruction: instruction signature);
variants!(protocol::record::upgrade::InstructionError: NotApproved NotSigned OtherStart);
variants!(protocol::record::Author: Anyone Founder Leader Operators Peer);
all_fields!(protocol::record::Failing: check peer since);
members!(protocol::record::ProbeResult: is_life is_silence);
variants!(protocol::record::ProbeResult: Heard NoAnswer Reached Refused SelfDegraded Unreachable);
members!(protocol::record::StormCause: WORDS as_str);
variants!(protocol::record::StormCause: Leader Network Zone);
members!(protocol::record::Trigger: check checks failing is_about_job is_shutdown is_silence
    is_storm job match_runbook properties silence since witnesses wording);
variants!(protocol::record::Trigger: Check Job Ladder NotifierFailed Operator Silent Storm Unhandled
    VoterLost);
members!(protocol::record::Unhandled: as_str has_no_host);
variants!(protocol::record::Unhandled: Alert Job Silence Vote);
members!(protocol::record::WitnessReport: text);
all_fields!(protocol::record::WitnessReport: at seen witness);
all_fields!(protocol::record::Position: index term);
all_fields!(protocol::record::Entry: at by record term);
members!(protocol::record::Record: author incident signatures);
variants!(protocol::record::Record: AlertEventsReceived Assigned BudgetExpired BudgetRequested
    BudgetReturned Called CalledAgain Claimed ClockCorrected DocumentsApplied EvidenceTaken
    Forgotten Founded HandedOver Held HostPaused HostRebooted JobEventsReceived LogKeepalive Lost
    Missed NotRebooted Notified Opened Operated OperatorsChanged Ordered PeerJoined PeerLeft
    PeerReplaced PeerStarted PeerStopped Proposed ReplacementOffered Reported Resolved Restarted
    SilenceCreated SilenceExpired Skipped Streamed TrustChanged Withdrawn);
all_fields!(protocol::record::Missing: deadline job of_run version);
all_fields!(protocol::record::Silence: job since);
members!(protocol::record::DeliveryStatus: WORDS as_str may_be);
variants!(protocol::record::DeliveryStatus: No Unknown Yes);
all_fields!(protocol::record::TokenGrant: expires id name uses verifying_key votes_under);
all_fields!(protocol::record::Founding: peer trust);
all_fields!(protocol::record::AttemptReport: exit_code finished_at outcome output started_at);
all_fields!(protocol::record::EvidenceSummary: bytes hash items_failed keepers taken_by);
items!(protocol::text: NotText decode decode_lossy decode_output explained has_utf16_mark line_at
    lookalike printable);
fields!(protocol::text::NotText: line);
items!(protocol::trigger: Problem Properties Subject Wording);
items!(protocol::trigger::parameters: resolve);
all_fields!(protocol::trigger::Properties: evidence_on_host needs_runbook severity verdict);
all_fields!(protocol::trigger::Wording: resolved_when unsolved);
all_fields!(protocol::trigger::Problem: details what who);
items!(protocol::types::alert: Alert AlertError AlertEvent AlertId AlertIdError EXPIRED FIRES_FOR
    HOST_LABELS LABELS_BYTES_MAX LABELS_MAX SUMMARY_BYTES_MAX names without_port);
members!(protocol::types::alert::AlertId: parse);
members!(protocol::types::alert::Alert: host id in_words new);
all_fields!(protocol::types::alert::Alert: ends_at labels starts_at summary);
members!(protocol::types::alert::AlertEvent: alert);
variants!(protocol::types::alert::AlertEvent: Ended Fires);
variants!(protocol::types::alert::AlertError: NoLabels TooLarge);
items!(protocol::types::document_key: DocumentKey DocumentKind);
members!(protocol::types::document_key::DocumentKind: ALL WORDS as_str is_single);
variants!(protocol::types::document_key::DocumentKind: AgentlessHost Check Host Ladder Limits
    Maintenance Mesh Notifier Runbook Stream);
members!(protocol::types::document_key::DocumentKey: parse);
all_fields!(protocol::types::document_key::DocumentKey: kind name);
items!(protocol::types::format: Feature Format);
members!(protocol::types::format::Format: NEWEST OLDEST has);
variants!(protocol::types::format::Feature: BoundedHistory CertainSilence ClockCorrection
    HistoryBytes JobRules LaterState LocalPause MoreForms NoHiddenFailure OneAtATime StepOptions
    TimeToStart);
items!(protocol::types::hash_chain: Head Hex Link);
all_fields!(protocol::types::hash_chain::Head: hash index number);
items!(protocol::types::health_report: CHECKS_OMITTED CLOCK_PROBLEM CLONE_PROBLEM CheckState
    DISK_PROBLEM LEDGER_PROBLEM REPORT_BYTES_MAX RESOURCE_PROBLEM Report STARTING STREAM_PROBLEM
    SUMMARY_BYTES_MAX SignedReport TIME_ZONE Verification);
members!(protocol::types::health_report::CheckState: is_left_alone is_starting);
all_fields!(protocol::types::health_report::CheckState: flapping muted_by since summary
    unstable_since verdict verified);
all_fields!(protocol::types::health_report::Verification: attempt incident settled);
members!(protocol::types::health_report::Report: is_newer_than problems signed_bytes worst);
all_fields!(protocol::types::health_report::Report: checks facts generation peer sequence);
members!(protocol::types::health_report::SignedReport: decode encode is_by);
all_fields!(protocol::types::health_report::SignedReport: report signature);
items!(protocol::types::id: IncidentId LABELS_MAX LABEL_BYTES_MAX Labels Name NameError PeerId
    RaftId parse_label);
variants!(protocol::types::id::NameError: IncidentId Label Name PeerId);
members!(protocol::types::id::Name: as_str parse);
members!(protocol::types::id::PeerId: bits from_random parse);
members!(protocol::types::id::IncidentId: parse);
items!(protocol::types::incident_state: IncidentState);
members!(protocol::types::incident_state::IncidentState: WORDS as_str is_over);
variants!(protocol::types::incident_state::IncidentState: Acting Closed HandedOver Open Resolved
    Verifying Waiting);
items!(protocol::types::job: BAKES_FOR BODY_BYTES_MAX Beat DeadlineModel Due Health JobEvent JobId
    JobRef JobRegistration JobSchedule LABELS_MAX LABEL_BYTES_MAX NAMESPACE NAME_BYTES_MAX Number
    ONE_IN PERIOD_MIN Ping SLUG_BYTES_MAX SPAN_MAX Schedule ScheduleError Signal TEXT_BYTES_MAX
    WordError hash_of_uuid is_host is_slug shortened shortened_ends uuid_text);
members!(protocol::types::job::DeadlineModel: AT_LEAST ONE_IN USUAL arrivals check);
variants!(protocol::types::job::DeadlineModel: Arrivals PaceHb Within);
members!(protocol::types::job::Due: after read);
variants!(protocol::types::job::Due: Calendar Cron CronLine Every Learned Several);
members!(protocol::types::job::Schedule: check);
variants!(protocol::types::job::Schedule: Calendar Cron Every Learned);
variants!(protocol::types::job::ScheduleError: AtMost Calendar Cron Expression OneIn TooLong
    TooShort);
all_fields!(protocol::types::job::Beat: at elapsed health job summary then ttl value);
members!(protocol::types::job::Health: WORDS as_str parse signal);
variants!(protocol::types::job::Health: Critical Ok Unknown);
members!(protocol::types::job::JobSchedule: USUAL check runs_for);
all_fields!(protocol::types::job::JobSchedule: grace schedule);
members!(protocol::types::job::JobRegistration: new);
all_fields!(protocol::types::job::JobRegistration: bakes_for labels name only_new pace text uuid);
variants!(protocol::types::job::JobRef: Id Name);
members!(protocol::types::job::Signal: as_str);
variants!(protocol::types::job::Signal: Fail Log Start Success);
all_fields!(protocol::types::job::Ping: at body job run signal);
members!(protocol::types::job::JobEvent: check job);
variants!(protocol::types::job::JobEvent: Beat Checkout Pause Ping Reserve Snooze Vote);
variants!(protocol::types::job::WordError: Body Labels Name Schedule Span Text);
items!(protocol::types::member: EPHEMERAL_LABEL Member MemberStatus RETURNS_WITHIN ZONE_LABEL);
variants!(protocol::types::member::MemberStatus: AgentlessHost Left Running Stopped);
members!(protocol::types::member::Member: has_not_started is_overdue zone);
all_fields!(protocol::types::member::Member: boot_id card joined_at labels since standing
    stores_lost);
items!(protocol::types::operators: Operator Risk Role Scope Thresholds Trust);
members!(protocol::types::operators::Role: WORDS as_str);
variants!(protocol::types::operators::Role: Admin Approver Author Viewer);
members!(protocol::types::operators::Risk: role);
variants!(protocol::types::operators::Risk: Action Documents Stop Trust);
members!(protocol::types::operators::Thresholds: of);
all_fields!(protocol::types::operators::Thresholds: actions documents trust);
members!(protocol::types::operators::Scope: MESH contains union);
members!(protocol::types::operators::Operator: may);
all_fields!(protocol::types::operators::Operator: key role scope);
members!(protocol::types::operators::Trust: founded_by has_same_operators of_admin operator
    permits);
all_fields!(protocol::types::operators::Trust: endorsed operators recovery_key thresholds version);
items!(protocol::types::outcome: Outcome Part);
members!(protocol::types::outcome::Part: WORDS as_str);
variants!(protocol::types::outcome::Part: Act Undo Verify);
members!(protocol::types::outcome::Outcome: WORDS as_str);
variants!(protocol::types::outcome::Outcome: Failed Refused Succeeded TimedOut Unknown);
items!(protocol::types::peer_info: PeerInfo Run);
members!(protocol::types::peer_info::PeerInfo: has_signed is_outdated_by signed_start);
all_fields!(protocol::types::peer_info::PeerInfo: address cell generation id labels name public_key
    raft_id run version);
all_fields!(protocol::types::peer_info::Run: format id is_restored signature);
items!(protocol::types::perfdata: DATA_MAX Datum PluginOutput Range);
members!(protocol::types::perfdata::PluginOutput: parse);
all_fields!(protocol::types::perfdata::PluginOutput: data long summary);
members!(protocol::types::perfdata::Datum: parse);
all_fields!(protocol::types::perfdata::Datum: crit label max min unit value warn);
members!(protocol::types::perfdata::Range: alerts parse);
all_fields!(protocol::types::perfdata::Range: from inside to);
items!(protocol::types::refusal: Refusal of_namespace);
members!(protocol::types::refusal::Refusal: WORDS too_large word);
variants!(protocol::types::refusal::Refusal: AlreadyFounded AlreadyOpen AttemptOutOfOrder
    AttemptUnderWay AwaitingApproval AwaitingEvidence AwaitingHost Backoff BadBatch BlastRadius
    Breaker Claimed CoolDown Forbidden Frozen HostAnswers IdTaken IncidentOver InvalidDocuments
    IsAgentless JobDeclared JobOfAnother LocalPolicy Locked Maintenance MinHealthy Misassigned
    NameDescribed NameTaken Needs NoBudget NoProgram NoRunbook NoSecret NoStorm NoSuchJob
    NoSuchOperation NoWorker NotAllowed NotApprover NotAttested NotConfirmed NotForSurgeons
    NotForgotten NotFounded NotMissed NotSigned NothingToApprove NoticeNotDue OffsetMoved
    OldDocuments OnceOnly OneAtATime OrderExpired OrderNotSigned OrderSpent Parameter Paused
    PeerNotRunning PerHour ProposalRefused Quiescing QuorumLost Repeated Reserved Returning
    RevisionConflict Rollout RolloutStopped ServiceHours Settling Shadow Share SlowedDown StaleTerm
    StillStarting StormBrake TokenBound TokenExpired TokenUnknown TokenUsed TooLarge TooLate
    TooManyAlerts TooManyJobs TooManyPartitions TrustRefused TwoEpochs UndoFailed UnknownAlert
    UnknownDocument UnknownIncident UnknownMaintenance UnknownOutcome UnknownPeer WrongState Zone);
items!(protocol::types::rendezvous_hash: weight);
items!(protocol::types::silence: Silence);
members!(protocol::types::silence::Silence: WORDS as_str);
variants!(protocol::types::silence::Silence: AgentDown Silent Unreachable);
items!(protocol::types::stream_batch: Batch);
members!(protocol::types::stream_batch::Batch: place skip);
all_fields!(protocol::types::stream_batch::Batch: from next out_of_range partition reason skipped
    stream timed topic words);
items!(protocol::types::time: Now SpanError Timestamp format_span parse_span);
members!(protocol::types::time::Timestamp: from_millis millis parse plus since);
all_fields!(protocol::types::time::Now: mono wall);
all_fields!(protocol::types::time::SpanError: text);
items!(protocol::types::verdict: Verdict);
members!(protocol::types::verdict::Verdict: WORDS as_str from_exit_code worse);
variants!(protocol::types::verdict::Verdict: Fail Pass Unknown Warn);
items!(consensus: ChangeError Consensus Disk FRAME_BYTES_MAX Feed FeedItem FoundError GroupStatus
    Lag MESSAGES MemberChange OpenError Opening Options ProposeError Salvaged ServeError Wire
    WireError bootstrap quarantine run_blocking run_blocking_inline salvage);
members!(consensus::Consensus: change confirm_leadership feed found last_index ledger
    ledger_with_pending open propose raft_id serve set_may_lead shutdown snapshot_now standing
    step_down);
variants!(consensus::FoundError: Fatal Member);
variants!(consensus::ProposeError: Fatal NoQuorum NotLeader TooLarge Unknown);
members!(consensus::Feed: next);
variants!(consensus::FeedItem: Committed Snapshot);
variants!(consensus::ChangeError: Fatal InProgress Lagging NoVoters NotLeader NotLearner OtherOwner
    TimedOut Voter);
variants!(consensus::MemberChange: AddLearner RemoveLearner SetVoters);
members!(consensus::Options: silence_max);
all_fields!(consensus::Options: disk election_max election_min heartbeat keep keeps_damaged_store
    lag_max propose_timeout snapshot_chunk_bytes snapshot_every snapshot_timeout);
variants!(consensus::ServeError: Fatal ImpossibleTerm Impostor NotMe Unreadable);
all_fields!(consensus::GroupStatus: applied changing fatal is_leader lags last_log leader learners
    quorum term voters);
all_fields!(consensus::Lag: answered entries);
variants!(consensus::OpenError: Busy Damaged NewerFormat Options OtherPeer Raft Refused);
variants!(consensus::Opening: Fresh Quarantined Resumed);
all_fields!(consensus::Salvaged: is_complete ledger);
variants!(consensus::WireError: Refused TimedOut Unreachable);
items!(simulator::cli: Arguments RunArguments TestArguments execute run_scenarios test_documents);
items!(simulator::committed_log: Committed play);
all_fields!(simulator::committed_log::Committed: entry position);
items!(simulator::invariants: AgentStep AttemptKey Broken CallingJob Flow Invariant Logged MESSAGE
    Observed Operation able_to_attest all fingerprint);
all_fields!(simulator::invariants::CallingJob: began ended every);
members!(simulator::invariants::Flow: new);
all_fields!(simulator::invariants::Flow: begins end partition stream taken);
all_fields!(simulator::invariants::Logged: entry ledger position);
all_fields!(simulator::invariants::Operation: began by committed hash key was_over);
fields!(simulator::invariants::AgentStep: applied outputs peer);
all_fields!(simulator::invariants::Broken: invariant what);
items!(simulator::user_files: DocumentFiles Unreadable read_text read_text_from);
fields!(simulator::user_files::Unreadable: is_missing path why);
members!(simulator::user_files::DocumentFiles: note read);
fields!(simulator::user_files::DocumentFiles: sources);
items!(node::access: Call Interface Listed Who);
items!(node::access::rule: Call Interface Listed Who);
items!(node::access::table: CALLS of);
all_fields!(node::access::Call: interface name who);
variants!(node::access::Interface: Control Http Order Peer Stream);
members!(node::access::Who: description);
variants!(node::access::Who: Anyone Applicant Group Member Operator Owner Reader ScriptReader
    SecretHolder Sender SenderWithKey Silencer Voter);
items!(node::audit::listing: Filter LIMIT_MAX);
all_fields!(node::audit::listing::Filter: host incident limit operator since until);
items!(node::cli: main);
items!(node::cli::arguments: AgentlessCommand AlertArguments AlertCommand ApplyOptions AuditCommand
    AuditOptions BackupOptions ChangeOptions CheckCommand ClearOptions Cli Command DebugCommand
    DemoOptions DemoServiceOptions DocumentCommand EndAlertOptions EvidenceOptions ExplainOptions
    GuardOptions HostArguments HostCommand IncidentCommand IncidentListOptions InitOptions
    JobCommand JoinOptions MaintenanceCommand MaintenanceOptions NewAgentlessHostOptions NewMesh
    NewOperator NotifierCommand OperatorCommand PauseOptions RaiseOptions RecoverOptions
    RestoreOptions ReviewOptions RollbackOptions RunOptions RunbookCommand SearchOptions Since
    StatusOptions StreamCommand ThresholdOptions TokenArguments TokenCommand TokenOptions UpOptions
    UpgradeOptions);
variants!(node::cli::arguments::AuditCommand: Repair Verify);
all_fields!(node::cli::arguments::AuditOptions: command host incident limit operator shown since
    until);
all_fields!(node::cli::arguments::ApplyOptions: canary change files prune);
all_fields!(node::cli::arguments::ChangeOptions: dry_run key message propose shown);
variants!(node::cli::arguments::CheckCommand: List Run);
variants!(node::cli::arguments::DocumentCommand: Diff History List Rollback Show Validate);
variants!(node::cli::arguments::MaintenanceCommand: End List Start);
all_fields!(node::cli::arguments::MaintenanceOptions: hosts key labels lasts name reason);
variants!(node::cli::arguments::NotifierCommand: Test);
all_fields!(node::cli::arguments::RollbackOptions: change revision);
all_fields!(node::cli::arguments::RunOptions: dry_run host key name reason shown);
variants!(node::cli::arguments::RunbookCommand: List Run Show);
variants!(node::cli::arguments::DebugCommand: Network Raft Release);
all_fields!(node::cli::arguments::DemoOptions: hosts keep);
all_fields!(node::cli::arguments::DemoServiceOptions: listen pid_file);
all_fields!(node::cli::arguments::GuardOptions: leftovers_end millis run);
all_fields!(node::cli::arguments::HostArguments: advertise ephemeral http labels listen name);
variants!(node::cli::arguments::HostCommand: Demote List Promote Remove Show);
all_fields!(node::cli::arguments::InitOptions: host mesh);
all_fields!(node::cli::arguments::JoinOptions: host token);
all_fields!(node::cli::arguments::NewMesh: key mesh operator);
fields!(node::cli::arguments::PauseOptions: apt lasts reason);
all_fields!(node::cli::arguments::StatusOptions: check shown);
all_fields!(node::cli::arguments::TokenArguments: token token_file via);
variants!(node::cli::arguments::TokenCommand: Create);
all_fields!(node::cli::arguments::TokenOptions: key member name ttl uses);
all_fields!(node::cli::arguments::UpOptions: host mesh token);
all_fields!(node::cli::arguments::UpgradeOptions: binary key timeout watch);
all_fields!(node::cli::arguments::EvidenceOptions: file id json key output);
all_fields!(node::cli::arguments::ExplainOptions: check host shown);
variants!(node::cli::arguments::IncidentCommand: Ack Close Evidence Explain List Open Search Show);
all_fields!(node::cli::arguments::IncidentListOptions: host open shown since);
all_fields!(node::cli::arguments::SearchOptions: files host key limit pattern shown since);
members!(node::cli::arguments::Since: at);
variants!(node::cli::arguments::Since: Ago Moment);
variants!(node::cli::arguments::AgentlessCommand: List New);
all_fields!(node::cli::arguments::AlertArguments: host labels name severity shown);
variants!(node::cli::arguments::AlertCommand: Clear End List Raise);
all_fields!(node::cli::arguments::ClearOptions: alert);
all_fields!(node::cli::arguments::EndAlertOptions: id key reason shown);
variants!(node::cli::arguments::JobCommand: List Pause Resume Show);
all_fields!(node::cli::arguments::NewAgentlessHostOptions: address label name shown);
all_fields!(node::cli::arguments::RaiseOptions: alert lasts summary);
variants!(node::cli::arguments::StreamCommand: List);
all_fields!(node::cli::arguments::NewOperator: key name public_key replace role scope);
variants!(node::cli::arguments::OperatorCommand: Add Invite Key List Recover Remove Require Rotate);
all_fields!(node::cli::arguments::ReviewOptions: approve id key reject shown);
all_fields!(node::cli::arguments::ThresholdOptions: actions documents key trust);
all_fields!(node::cli::arguments::BackupOptions: file passphrase_file);
all_fields!(node::cli::arguments::RecoverOptions: cosign force ignore key recovery_key shown yes);
all_fields!(node::cli::arguments::RestoreOptions: backup dry_run);
all_fields!(node::cli::arguments::Cli: command data_dir log_format);
variants!(node::cli::arguments::Command: Agentless Alert Apply Approve Audit Backup Certificate
    Check Completions Debug Demo DemoService Deny Doctor Document Explain Freeze Guard Help Host
    Incident Init Job Join Launch Leave Maintenance Man Notifier Operator Pause Recover Restore
    Review Run Runbook Schema Simulate Stats Status Stream Supervise Test Token Top Unfreeze Unpause
    Up Upgrade);
items!(node::control: Answer Exit Failure Query Request Service call);
items!(node::control::api: Answer Failure LocalAlert Query Request);
all_fields!(node::control::api::LocalAlert: host is_over labels lasts name summary);
items!(node::control::client: call);
items!(node::control::exit_code: Exit);
items!(node::control::queries: answer);
items!(node::control::server: Listener REQUEST_BYTES_MAX Service);
members!(node::control::server::Listener: bind serve);
items!(node::control::views: AppliedView EvidenceTextView FrozenView Health MaintenanceRow MeshView
    PeerRow PeerState PreviewView Role RollbackView SCHEMA StatusView TouchView);
members!(node::control::views::RollbackView: of);
all_fields!(node::control::views::RollbackView: documents proof revision schema sources to);
members!(node::control::views::PreviewView: of);
all_fields!(node::control::views::PreviewView: changes more_problems problems revision schema
    signed_list warnings);
all_fields!(node::control::views::TouchView: change document hosts incidents);
all_fields!(node::control::views::EvidenceTextView: bytes files hash id keepers read_from schema
    taken_by text);
all_fields!(node::control::views::AppliedView: changed revision schema);
members!(node::control::views::MeshView: of);
all_fields!(node::control::views::MeshView: canary chain departed endorsed host id mesh now revision
    schema web_url);
variants!(node::control::views::Health: Failing Passing Unknown Warning);
all_fields!(node::control::views::PeerRow: address health id labels name role since state version
    zone);
variants!(node::control::views::PeerState: AgentDown Invited Stopped Suspect Unreachable Up);
variants!(node::control::views::Role: Leader Learner Member Spare Voter);
all_fields!(node::control::views::MaintenanceRow: covers from hosts name reason until when);
all_fields!(node::control::views::FrozenView: reason since);
members!(node::control::views::StatusView: headline of plugin_code);
all_fields!(node::control::views::StatusView: alarms audit_problem brake canary check_in_problem
    epoch failed_notifications format frozen host_problems hosts http_problem incidents leader
    limits maintenances mesh notifier_problem own proposals quorum revision schema term);
all_fields!(node::control::Failure: exit_code message);
variants!(node::control::Query: AgentlessHosts Alerts Checks Counters Difference Document Documents
    Explain History Incident Incidents Job Jobs Maintenances Mesh Peer Peers Plan Preview Proposals
    RaftMembers RevisionsInUse Rollback Runbooks Stats Status WhyNot);
members!(node::control::Request: patience);
variants!(node::control::Request: Apply Audit ChangeOperators ChangeTrust Diagnose Evidence Invite
    Leave Ledger Order PauseHost PauseJob Propose Query Recover RecoverySurvey RepairAudit
    ReportAlert RunCheck Streams TestNotifier Upgrade VerifyAudit);
members!(node::control::Exit: ALL code);
variants!(node::control::Exit: Conflict Degraded Done Failed NotAllowed NotFound Pending Unavailable
    Usage);
items!(node::daemon: EffectRunner MESSAGES PeerRequest PeerResponse Running StepObserver TestHooks
    filter_gossip run);
items!(node::daemon::logging: LogFormat);
variants!(node::daemon::logging::LogFormat: Journald Json Text);
variants!(node::daemon::PeerRequest: AuditActions AuditCheckpoint AuditRejections BinaryPart Clocks
    Confirm Epoch Evidence Hear Join KeepEvidence NewestStart Probe Propose ReadIndex Suspect Time
    Troubles Trust Upgrade);
variants!(node::daemon::PeerResponse: AuditActions AuditCheckpoint AuditRejections BinaryPart Clocks
    Confirmed Epoch Evidence Heard Joined Kept Later NotLeader Proposed Refused Saw Started Time
    Troubles Trust Upgrade);
members!(node::daemon::Running: begin ended propose stop);
all_fields!(node::daemon::TestHooks: disk hands onlooker socket);
items!(node::demo: run);
items!(node::demo::service: serve);
items!(node::durable_file: PRIVATE advice create_private_dir fill_reserve is_full
    read_for_verification read_if_present reserve_is_used seal unseal write_durably
    write_essential);
items!(node::exec::attempt_journal: Journal JournalError Recorded);
variants!(node::exec::attempt_journal::JournalError: Damaged Io);
variants!(node::exec::attempt_journal::Recorded: Already Started Superseded);
members!(node::exec::attempt_journal::Journal: create entries record);
items!(node::exec::check: CheckRun run_check);
all_fields!(node::exec::check::CheckRun: command data end errors findings long output summary took
    verdict);
items!(node::exec::environment: Environment);
members!(node::exec::environment::Environment: expand get names variables);
items!(node::exec::evidence: EvidenceError Private Taken Taking take_with);
items!(node::exec::evidence::archive: Archive BundleKind);
variants!(node::exec::evidence::archive::BundleKind: FilePart Text);
members!(node::exec::evidence::archive::Archive: add budget_bytes new read);
items!(node::exec::evidence::attachment: Attachment PART_BYTES);
all_fields!(node::exec::evidence::attachment::Attachment: bytes parts path redacted);
items!(node::exec::evidence::store: BUNDLE_MAX_BYTES Bundle Retention TEXT_MAX_BYTES prune read
    remove store);
members!(node::exec::evidence::store::Bundle: attachments claimed text unpack);
all_fields!(node::exec::evidence::store::Bundle: bytes hash);
all_fields!(node::exec::evidence::store::Retention: age bytes spared);
variants!(node::exec::evidence::EvidenceError: Changed Compression DiskAlmostFull InvalidFileList Io
    OverBudget Stopped TooLarge);
all_fields!(node::exec::evidence::Private: paths secrets);
all_fields!(node::exec::evidence::Taking: at budget_bytes incident private taken_by);
all_fields!(node::exec::evidence::Taken: bundle items_failed parts);
items!(node::exec::fence: FOLDERS FenceOrder Fenced fence find);
all_fields!(node::exec::fence::FenceOrder: agent params power timeout);
all_fields!(node::exec::fence::Fenced: exit_code outcome output);
items!(node::exec::http_client: HttpClient HttpError);
variants!(node::exec::http_client::HttpError: Client Tls);
members!(node::exec::http_client::HttpClient: new trusting);
items!(node::exec::http_request: call secrets_named_in);
items!(node::exec::notify: send);
items!(node::exec::notify::smtp: send);
items!(node::exec::notify::webhook: Post TIMEOUT call send);
members!(node::exec::notify::webhook::Post: json new);
all_fields!(node::exec::notify::webhook::Post: body headers media_type permanent_errors url);
items!(node::exec::plugin: Answer Evidence PhaseRun run_phase);
items!(node::exec::plugin::output: Answer Evidence Finding Severity);
all_fields!(node::exec::plugin::output::Finding: details severity text);
variants!(node::exec::plugin::output::Severity: Fail Warn);
items!(node::exec::plugin::phase_results: Plugins);
members!(node::exec::plugin::phase_results::Plugins: answer);
members!(node::exec::plugin::Answer: parse summary verdict);
all_fields!(node::exec::plugin::Answer: actions evidence findings lines wants_heal);
all_fields!(node::exec::plugin::Evidence: name text);
all_fields!(node::exec::plugin::PhaseRun: answer end errors leftovers output survivors took);
items!(node::exec::process: CommandResult ExitReason RunOptions run);
items!(node::exec::process::watchdog: Guarded WatchdogConfig enable guard since_boot);
all_fields!(node::exec::process::watchdog::WatchdogConfig: leftovers_end run within);
variants!(node::exec::process::watchdog::Guarded: Dismissed Ended LeftAlone);
all_fields!(node::exec::process::CommandResult: end errors flooded leftovers output pid started
    survivors took);
members!(node::exec::process::ExitReason: is_success);
variants!(node::exec::process::ExitReason: Cancelled Exited NotStarted Signalled TimedOut);
members!(node::exec::process::RunOptions: longest new);
all_fields!(node::exec::process::RunOptions: apart floods_end grace guarded input kill_leftovers
    launcher output_max_bytes run timeout);
items!(node::exec::secrets: Mask Opened Secrets);
members!(node::exec::secrets::Mask: apply overwrite);
members!(node::exec::secrets::Secrets: at mask open);
members!(node::exec::secrets::Opened: get);
items!(node::exec::ssh: command);
items!(node::exec::step::client: Supervisor);
members!(node::exec::step::client::Supervisor: report start);
items!(node::exec::step::files: AttemptFiles);
members!(node::exec::step::files::AttemptFiles: is_locked list new remove report);
fields!(node::exec::step::files::AttemptFiles: attempt incident);
items!(node::exec::step::launcher: launch);
items!(node::exec::step::supervisor: StepOrder supervise);
all_fields!(node::exec::step::supervisor::StepOrder: command files input masked privileges secrets
    secrets_file started_at started_since_boot timeout variables);
items!(node::exec::wake_on_lan: wake);
items!(node::host: FRESH Facts FileFacts Found Places);
items!(node::host::filesystems: Filesystem Space);
all_fields!(node::host::filesystems::Filesystem: device kind mount read_only space);
all_fields!(node::host::filesystems::Space: available_bytes inodes inodes_percent inodes_used
    used_bytes used_percent);
items!(node::host::processes: Process);
members!(node::host::processes::Process: is_called is_dead);
all_fields!(node::host::processes::Process: command cpu_seconds name parent pid rss_bytes
    started_after_seconds state threads uid user);
items!(node::host::sockets: Socket);
all_fields!(node::host::sockets::Socket: inode local protocol remote state uid);
items!(node::host::systemd_units: Unit one);
all_fields!(node::host::systemd_units::Unit: active load name sub);
all_fields!(node::host::Places: proc systemctl systemd);
members!(node::host::Facts: as_json collections file filesystems forget of places processes sockets
    space units);
all_fields!(node::host::FileFacts: bytes written);
items!(node::identity: IdentityError PeerKey Token TokenError peer_id verify);
items!(node::identity::key: PeerKey peer_id public_key_from_spki sound spki verify);
items!(node::identity::recovery_key: RecoveryKey);
members!(node::identity::recovery_key::RecoveryKey: generate parse public_key signing_key text);
items!(node::identity::ssh_agent: sign);
items!(node::identity::token: ADDRESSES_MAX Token TokenError);
members!(node::identity::PeerKey: derive for_tls from_pem from_seed generate load load_or_create
    peer public_key sign store to_pem);
members!(node::identity::Token: addresses create id mesh parse sign text trust_version
    verifying_key);
variants!(node::identity::TokenError: Damaged Prefix);
variants!(node::identity::IdentityError: Crypto Damaged File PublicKey);
items!(node::integrations: ParseError ParsedEvents);
items!(node::integrations::alertmanager: api webhook);
items!(node::integrations::gotel::format: Told check_in check_out form name reservation snooze);
all_fields!(node::integrations::gotel::format::Told: app component word);
items!(node::integrations::healthchecks::format: Call Whose call new_uuid uuid uuid_text);
variants!(node::integrations::healthchecks::format::Whose: Slug Uuid);
all_fields!(node::integrations::healthchecks::format::Call: create run signal whose);
items!(node::integrations::hospital::alert_format: Kapacitor Read Reception read);
all_fields!(node::integrations::hospital::alert_format::Reception: was words);
variants!(node::integrations::hospital::alert_format::Read: Kapacitor Webhook);
items!(node::integrations::hospital::report_format: asking report without_middle);
items!(node::integrations::json_mapping: Mapping);
members!(node::integrations::json_mapping::Mapping: check words);
all_fields!(node::integrations::json_mapping::Mapping: fires labels list name over run set summary
    time);
items!(node::integrations::nagios_passive: results);
items!(node::integrations::pacehb::format: Asked Heartbeat asked heartbeat history key listed vote);
members!(node::integrations::pacehb::format::Heartbeat: within words);
fields!(node::integrations::pacehb::format::Heartbeat: metric name state);
members!(node::integrations::pacehb::format::Asked: is_for);
all_fields!(node::integrations::pacehb::format::Asked: check jobs key kind);
members!(node::integrations::ParsedEvents: is_empty len);
all_fields!(node::integrations::ParsedEvents: refused undated words);
items!(node::net: Book Contact Contacts FrameSink FrameSource Handler JoinBinding JoinError Net
    NetConfig NetError Probed StreamKind ask);
items!(node::net::address_book: Book Contact Contacts);
items!(node::net::endpoint: Net NetConfig);
items!(node::net::error: NetError);
items!(node::net::frame_stream: FrameSink FrameSource);
items!(node::net::handler: Handler JoinBinding);
items!(node::net::join_client: JoinError ask);
items!(node::net::peer_monitor: Told);
variants!(node::net::peer_monitor::Told: Late Ward);
items!(node::net::probe: Probed);
items!(node::net::stream_kind: StreamKind);
members!(node::net::Book: address contact contains entries new set);
all_fields!(node::net::Contact: address public_key);
members!(node::net::Net: close counters epoch follow in_epoch local_addr probe request send start
    start_on watch);
all_fields!(node::net::NetConfig: book handler key listen mesh);
members!(node::net::NetError: says_not_in_roster);
variants!(node::net::NetError: Closed Failed Listen Lost NoAnswer Refused Removed Tls TooLarge
    Unknown Unreachable);
members!(node::net::FrameSink: closed send);
members!(node::net::FrameSource: next peer);
members!(node::net::JoinBinding: bytes);
all_fields!(node::net::JoinBinding: exporter public_key);
variants!(node::net::JoinError: AnotherMesh NoAddress Nobody);
variants!(node::net::Probed: Heard NoAnswer Reached Refused);
members!(node::net::StreamKind: ALL answer_max byte from_byte is_one_way request_max);
variants!(node::net::StreamKind: Follow Forward Gossip Join Probe Raft);
items!(node::setup: SetupError);
items!(node::setup::address: advertise bound resolve);
items!(node::setup::backup_schedule: BackupSchedule Interval);
all_fields!(node::setup::backup_schedule::BackupSchedule: directory every keep passphrase_file);
items!(node::setup::config: Config HTTP_PORT Http LISTEN PORT);
variants!(node::setup::config::Http: At Off);
members!(node::setup::config::Config: load parse policy private_paths render secrets_path store);
all_fields!(node::setup::config::Config: advertise backup denied_runbooks evidence_budget_mib http
    http_certificate http_key http_requests_per_second http_users intake intake_tokens labels listen
    name observe_only secrets);
items!(node::setup::data_dir: DEFAULT DataDir config_path control_path founding_path host_key_path
    operator_key_path secrets_path store_path trust_path);
members!(node::setup::data_dir::DataDir: create is_a_peer open path);
items!(node::setup::departure_marker: DepartureMarker is_none);
members!(node::setup::departure_marker::DepartureMarker: keep of);
variants!(node::setup::departure_marker::DepartureMarker: Copied Left Removed);
items!(node::setup::init: Founded HostOptions founded init init_by waiting_founding);
all_fields!(node::setup::init::HostOptions: advertise http labels listen name);
all_fields!(node::setup::init::Founded: advertise mesh name operator_key peer);
items!(node::setup::join: Member join);
all_fields!(node::setup::join::Member: advertise mesh name peer peers);
items!(node::setup::join_messages: JoinAnswer JoinRequest sign);
members!(node::setup::join_messages::JoinRequest: decode encode verify);
all_fields!(node::setup::join_messages::JoinRequest: card signature token vote);
members!(node::setup::join_messages::JoinAnswer: accept decode encode read replace);
variants!(node::setup::join_messages::JoinAnswer: Accepted Refused Replaced Unavailable);
items!(node::setup::known_hosts: store);
items!(node::setup::operator_key: OperatorKey load parse_public path);
members!(node::setup::operator_key::OperatorKey: create open open_or_create prepare sign unlocked);
fields!(node::setup::operator_key::OperatorKey: path public);
items!(node::setup::peer_info: VERSION card first_card);
items!(node::setup::pinned_trust: load store);
items!(node::setup::release: Release);
members!(node::setup::release::Release: own supports);
all_fields!(node::setup::release::Release: newest_format oldest_format version);
variants!(node::setup::SetupError: AlreadyAPeer BadAddress Config Damaged File Gone Identity InUse
    KeyUnusable NoAddress NoOperatorKey NotAKey NotAPeer OtherFormat Refused Unanswered
    Unavailable);
items!(node::upgrade::messages: UpgradeRequest UpgradeState);
variants!(node::upgrade::messages::UpgradeRequest: State Step);
all_fields!(node::upgrade::messages::UpgradeState: approval binary failed_trial failing_checks
    is_busy is_on_trial passing_checks problem run);
items!(node::web::pages: html);

// The length of an array is part of its type.
const _: [protocol::types::document_key::DocumentKind; 10] =
    protocol::types::document_key::DocumentKind::ALL;
const _: [&protocol::document::schema::Table; 12] = protocol::document::parse::TABLES;
