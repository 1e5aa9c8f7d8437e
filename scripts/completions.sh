#!/usr/bin/env bash
# completions.sh
#
# Writes the shell completions for the release archives into bin/completions.
set -euo pipefail
cd "$(dirname "$0")/.."

mkdir -p bin/completions
CGO_ENABLED=0 go build -trimpath -modfile=tools/newest.mod -o bin/ ./cmd/redeliver
bin/redeliver completion bash >bin/completions/redeliver.bash
bin/redeliver completion zsh >bin/completions/_redeliver
bin/redeliver completion fish >bin/completions/redeliver.fish
bin/redeliver completion powershell >bin/completions/redeliver.ps1
