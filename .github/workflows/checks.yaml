name: Checks
on:
  push: {branches: [main]}
  pull_request:
  workflow_call: # a release waits for these jobs
permissions: {}
jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [tests, real, e2e]
    permissions: {contents: read}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false, fetch-depth: 0} # the test of an upgrade builds an earlier commit
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with: {python-version-file: .python-version}
      # The Go programs. Each has a stamp of its sources, so an older cache is safe: what has changed is built again.
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ~/.cache/berth
          key: go-${{ matrix.part }}-${{ hashFiles('e2e/**/*.go', 'e2e/**/*.mod', 'e2e/**/*.sum', 'e2e/**/*build.py') }}
          restore-keys: go-${{ matrix.part }}-
      - if: matrix.part == 'e2e' # kind's version decides that of Kubernetes
        run: go install sigs.k8s.io/kind@v0.34.0 && echo "$(go env GOPATH)/bin" >>"$GITHUB_PATH"
      - run: bash .ci/run ${{ matrix.part }}
  macos:
    runs-on: macos-15
    timeout-minutes: 15
    permissions: {contents: read}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false}
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with: {python-version-file: .python-version}
      - run: python -m pip install . pytest
      - run: python -m pytest --noconftest --config-file=/dev/null --rootdir=. tests/cli/test_without_linux.py
