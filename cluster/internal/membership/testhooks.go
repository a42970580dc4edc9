package membership

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// The methods in this file let tests that run complete nodes pause and inspect membership changes.

// Pause waits for the change in progress, and prevents further ones until resume is called.
func (m *Manager) Pause() (resume func()) {
	m.changing <- struct{}{}
	return func() { <-m.changing }
}

// NextChange returns the change that the leader would make now. For each non-voter, keptUp holds the time
// since which it has kept up with the log.
func (m *Manager) NextChange(current *raftview.Leadership, keptUp map[member.ID]time.Time) Change {
	servers, _ := m.survey(current, keptUp)
	return nextChange(servers)
}
