// Package compose tests the image and the compose file as a user would run them. It kills,
// pauses and disconnects the three containers.
//
// The tests need Docker with Compose, so they run only if SPOOLRAFT_TEST_COMPOSE=1, which `make
// test` sets. They use their own project, image tag, volumes and ports, and remove them
// afterwards.
package compose
