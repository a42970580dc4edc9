package server

import (
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

func TestSupervisorsAllowAWholeGracefulShutdown(t *testing.T) {
	const claimAndSettle = 20 * time.Second
	longest := resignTimeout + drainTimeout + channel.DefaultTimeoutMs*time.Millisecond + claimAndSettle + responseTimeout + leaveTimeout
	setting := regexp.MustCompile(`(?:TimeoutStopSec=|stop_grace_period: |terminationGracePeriodSeconds: )(\d+)`)
	for _, file := range []string{"deploy/spoolraft.service", "deploy/kubernetes.yaml", "docker-compose.yml"} {
		text, err := os.ReadFile("../../../../" + file)
		matches := setting.FindAllSubmatch(text, -1)
		if matches == nil {
			t.Fatalf("%s has no stop timeout (%v)", file, err)
		}
		for _, match := range matches {
			if seconds, _ := strconv.Atoi(string(match[1])); time.Duration(seconds)*time.Second < longest {
				t.Errorf("%s allows %d s, but a shutdown can take %v", file, seconds, longest)
			}
		}
	}
}
