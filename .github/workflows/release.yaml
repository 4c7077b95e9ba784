# A tag such as v1.2.3 publishes its release. RELEASING.md says how to make one.
name: Release
on:
  push: {tags: ["v*"]}
permissions: {}
jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
    permissions: {contents: read}
  # A tag uses no cache, so each part compiles its Go programs. Together they could exceed the time limit of a job.
  release-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: [tests, kubernetes, integrations, decisions]
    permissions: {contents: read}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false, fetch-depth: 0}
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with: {python-version-file: .python-version}
      - run: python -m hack.release.prerequisites --install && echo "$(go env GOPATH)/bin" >>"$GITHUB_PATH"
      - run: make release-check PART=${{ matrix.part }}
  release:
    needs: [checks, release-check]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release page and its files
      packages: write # the image and the chart
      id-token: write # the signature
      attestations: write # the same
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: {persist-credentials: false, fetch-depth: 0}
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with: {python-version-file: .python-version}
      - uses: docker/setup-qemu-action@1f40c72289eff860ee54a304f1438e3cff362e0a # v4.3.0
      - run: python -m hack.release.prerequisites --install && echo "$(go env GOPATH)/bin" >>"$GITHUB_PATH"
      # Each processor gets a build of its own, which Docker's default builder can do.
      - run: make release-check PART=artifacts REGISTRY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" PLATFORM="linux/amd64 linux/arm64"
      - uses: docker/login-action@dbcb813823bdd20940b903addbd779551569679f # v4.6.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: published
        run: make --silent publish >>"$GITHUB_OUTPUT"
      # GitHub attests for a private repository only with Enterprise Cloud.
      - uses: actions/attest-build-provenance@00014ed6ed5efc5b1ab7f7f34a39eb55d41aa4f8 # v3.1.0
        if: ${{ !github.event.repository.private }}
        with:
          subject-name: ${{ steps.published.outputs.image }}
          subject-digest: ${{ steps.published.outputs.digest }}
          push-to-registry: true
      - uses: actions/attest-build-provenance@00014ed6ed5efc5b1ab7f7f34a39eb55d41aa4f8 # v3.1.0
        if: ${{ !github.event.repository.private }}
        with: {subject-path: dist/*}
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes-file dist/notes.md
        env: {GH_TOKEN: "${{ github.token }}"}
  # A job of its own, so that no code of the checks runs with the right to publish the package.
  package-index:
    needs: release
    if: vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi
    permissions:
      contents: read # the files of the release
      id-token: write # trusted publishing
    steps:
      - run: gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --pattern 'kube_berth-*' --dir dist
        env: {GH_TOKEN: "${{ github.token }}"}
      - run: pipx run uv==0.14.1 publish --trusted-publishing always dist/*
