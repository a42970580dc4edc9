package offline

import (
	"fmt"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// notesOnKafka returns a warning that lists the Kafka channels that can skip records after a restore. Only
// backups with a log version before [fsm.ChannelOptions] are affected. A channel from such a backup cannot
// detect that the old cluster committed a Kafka offset after the backup was made. The channel therefore
// resumes at that offset, and skips the records that the old cluster read after the backup.
func notesOnKafka(m *fsm.Machine) (notes string) {
	if m.Rules() >= fsm.ChannelOptions {
		return ""
	}
	for _, d := range m.Read(m.NowMs(), fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: fsm.MaxDocuments}).Documents {
		if config, err := channel.Parse([]byte(d.Document)); err == nil && config.Kafka != nil {
			notes += fmt.Sprintf("  %s  consumer group %q\n", d.Name, config.Kafka.Group)
		}
	}
	if notes == "" {
		return ""
	}
	return "The backup is in an earlier release's format, so these Kafka channels can skip the records that arrived after it. " +
		"Before you start the node, follow \"After a restore\" in docs/guides/kafka.md:\n" + notes
}
