#!/usr/bin/env bash
# Lints the Dapr, Java, Rust, PHP and Ruby programs. "make lint" covers Python and JavaScript.
# On Debian, phpcs and rubocop are in the packages php-codesniffer and rubocop.
set -euo pipefail
cd "$(dirname "$0")"

go vet -modfile=dapr/dapr.mod dapr/main.go
mvn -B -ntp -q -f java checkstyle:check
cargo fmt --manifest-path rust/Cargo.toml --check
cargo clippy -q --locked --manifest-path rust/Cargo.toml --target-dir ../../../out/sqs/rust -- -D warnings
phpcs --standard=PSR12 php
rubocop --cache false --format quiet ruby
