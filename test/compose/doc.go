// Package compose tests the image and the compose file as a user would run them. It kills,
// pauses and disconnects the three containers.
//
// The tests need Docker with Compose. `make test-compose` runs them with the build tag docker, which keeps
// them from running beside the console's tests: Chromium drops its requests when a network interface appears.
// They use their own project, image tag, volumes and ports, and remove them afterwards.
//
// TestProduction is a nightly test of the files that "cluster prepare --compose" writes. It needs root, because it
// starts a Docker engine for each of three machines, in namespaces of their own.
package compose
