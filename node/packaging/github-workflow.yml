# Save this as .github/workflows/hearten.yml, next to your folder `documents`. `hearten help ci` has the setup.
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 5 * * *"

permissions:
  contents: read

env:
  HEARTEN_CONNECT: ${{ vars.HEARTEN_CONNECT }}

jobs:
  compare:
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
      - run: hearten document validate documents/ && hearten test documents/
      - env:
          KEY: ${{ secrets.CI_READ_KEY }}
          MODE: ${{ github.event_name == 'schedule' && '--check' || '--dry-run' }}
        run: |
          umask 077; printenv KEY > "$RUNNER_TEMP/key"
          hearten apply documents/ --prune "$MODE" --key "$RUNNER_TEMP/key"

  apply:
    if: github.event_name == 'push'
    needs: compare
    runs-on: self-hosted
    environment: production
    concurrency: hearten-apply
    steps:
      - uses: actions/checkout@v4
      - env:
          KEY: ${{ secrets.CI_APPLY_KEY }}
        run: |
          umask 077; printenv KEY > "$RUNNER_TEMP/key"
          hearten apply documents/ --prune -m "commit $GITHUB_SHA" --key "$RUNNER_TEMP/key"
