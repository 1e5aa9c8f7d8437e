# The files of a release. "make dist" builds them, and .github/workflows/release.yml publishes them.
version: 2
project_name: terraform-provider-redeliver

before:
  hooks:
    - bash scripts/completions.sh
    - make image VERSION={{ .Version }} 'ARCHS={{ envOrDefault "IMAGE_ARCHS" "amd64 arm64" }}'

builds:
  - &build
    id: provider
    binary: "{{ .ProjectName }}_v{{ .Version }}"
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -modfile=tools/newest.mod]
    ldflags: ["-s -w -X main.version={{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    # Keep this list on one line: scripts/dist.sh replaces it.
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64]
  - <<: *build
    id: cli
    main: ./cmd/redeliver
    binary: redeliver

# The Terraform Registry prescribes the names of the provider's archives, the manifest and the checksums.
archives:
  - id: provider
    ids: [provider]
    name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [zip]
    files: [LICENSE]
  - id: cli
    ids: [cli]
    name_template: "redeliver_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    files:
      - LICENSE
      - README.md
      - CHANGELOG.md
      - { src: bin/completions/*, dst: completions, strip_parent: true }
      - { src: docs/man/*.1, dst: man/man1, strip_parent: true }
  - id: image
    meta: true
    name_template: "redeliver_{{ .Version }}_image"
    formats: [tar]
    files: [{ src: bin/image, dst: . }]

# The registry reads every line of this file as a part of the provider, so the command's archives are signed one by one.
checksum:
  ids: [provider]
  name_template: "{{ .ProjectName }}_{{ .Version }}_SHA256SUMS"
  extra_files: &manifest
    - glob: terraform-registry-manifest.json
      name_template: "{{ .ProjectName }}_{{ .Version }}_manifest.json"

signs:
  - id: provider
    artifacts: checksum
    args: &gpg [--batch, --local-user, "{{ .Env.GPG_FINGERPRINT }}", --output, "${signature}", --detach-sign, "${artifact}"]
  - id: cli
    artifacts: archive
    ids: [cli, image]
    args: *gpg

snapshot:
  version_template: "{{ .Env.VERSION }}"

release:
  prerelease: auto
  extra_files: *manifest

changelog:
  disable: true
