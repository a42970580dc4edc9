# The other workflows call this one. It runs make targets through .ci/run, as root on Debian.
name: Run
on:
  workflow_call:
    inputs:
      targets: {type: string, description: The default is what every change must pass.}
      keep: {type: string, description: The files to keep as an artifact.}
      artifact: {type: string, default: artifact, description: The name of that artifact.}
jobs:
  run:
    runs-on: ubuntu-latest
    container:
      image: rust:1-bookworm # Debian with a C compiler, and with Cargo for the tests of Rust's SQS client.
      # The tests mount file systems, and run a Docker engine whose data must be on a volume.
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false} # The tests read the releases from the history.
      - uses: actions/setup-go@v6
        with: {go-version: '1.27', check-latest: true}
      - uses: actions/setup-node@v6
        with: {node-version: 26}
      - uses: actions/setup-python@v6
        with: {python-version: '3.15'}
      - uses: actions/setup-java@v5
        with: {distribution: temurin, java-version: 25}
      - uses: stCarolas/setup-maven@v5
        with: {maven-version: 3.10.3}
      - uses: mamba-org/setup-micromamba@v3
        with: {init-shell: none}
      - run: git config --system --add safe.directory "$PWD" && rustup component add clippy rustfmt
      # The runner's own engine publishes ports outside this container, so .ci/run must not find it. DOCKER_HOST
      # cannot be under "env", because the runner's own "docker exec" would get it too.
      - run: echo "$TARGETS" | DOCKER_HOST=unix:///nonexistent xargs .ci/run
        env:
          TARGETS: ${{ inputs.targets }}
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() && inputs.keep }}
        with:
          name: ${{ inputs.artifact }}
          path: ${{ inputs.keep }}
