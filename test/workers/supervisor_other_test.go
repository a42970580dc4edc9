//go:build !linux

package workers

import "testing"

var systemCommandTests map[string]func(*testing.T, shellSite)
