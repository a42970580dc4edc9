//go:build !linux

package workers

import "testing"

func packetLoss(t *testing.T, _ kind, _ target) { t.Skip("needs the socket filters of Linux") }
