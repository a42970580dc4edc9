package offline

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// notesOnChannels lists the outside systems that a restored cluster will use.
func notesOnChannels(m *fsm.Machine, isolated bool) string {
	systems := outsideSystems(m)
	if isolated || systems == "" {
		return ""
	}
	return "The backup's channels will use these outside systems. If the old cluster is still running, this one takes Kafka records " +
		"and deduplication keys away from it. For a drill, restore with --isolated instead:\n" + systems + notesOnKafka(m)
}

func outsideSystems(m *fsm.Machine) (lines string) {
	documents := func(kind fsm.DocumentKind) []fsm.DocumentInfo {
		return m.Read(m.NowMs(), fsm.Query{Kind: fsm.QueryDocuments, Document: kind, Limit: fsm.MaxDocuments}).Documents
	}
	for _, d := range documents(fsm.ChannelDocument) {
		config, err := channel.Parse([]byte(d.Document))
		if err != nil {
			continue // The node cannot load that channel either.
		}
		if k := config.Kafka; k != nil {
			lines += fmt.Sprintf("  channel %s: Kafka at %s, consumer group %q\n", d.Name, strings.Join(k.Brokers, ","), k.Group)
		}
		for _, step := range config.Steps {
			if step.HTTP != nil {
				lines += fmt.Sprintf("  channel %s: HTTP at %s\n", d.Name, serverOf(step.HTTP.URL))
			}
		}
	}
	for _, d := range documents(fsm.ConnectorDocument) {
		if c, err := channel.ParseConnector([]byte(d.Document)); err == nil && c.Backend == channel.BackendRedis {
			lines += fmt.Sprintf("  connector %s: Redis at %s\n", d.Name, serverOf(c.URL))
		}
	}
	return lines
}

var urlServer = regexp.MustCompile(`^(?:\w+://)?(?:[^/?#]*@)?([^/?#]*)`)

// serverOf returns the host and port of a URL, because its other parts may hold secrets. The URL may contain
// references to variables, which package url rejects.
func serverOf(url string) string { return urlServer.FindStringSubmatch(url)[1] }
