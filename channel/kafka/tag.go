package kafka

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/fsm"
)

// The metadata of a Kafka offset commit identifies who made the commit. It has one of these two forms.
// Both are stored in Kafka and must not change.
const (
	// tagPrefix begins the metadata of a Kafka offset commit that names a spoolraft cluster and a topic. It is
	// followed by the words of a [tag].
	tagPrefix = "spoolraft:2 "
	// plainTag is the form that names neither a cluster nor a topic. Replays commit with it, and a channel's
	// own group may still have such commits.
	plainTag = "spoolraft: the cluster's log has the position"
)

// tag is the metadata of a commit that begins with [tagPrefix]. The cluster is its first word and
// the topic its last. A stored tag may lack the words between those.
type tag struct {
	cluster string // see [ingress.clusterTag]
	kafka   string // a hash of the ID of the Kafka cluster in which the commit was made; "" if unknown
	channel string // a hash of the channel's name; "" if unknown
	open    bool   // the reader may have run steps for later records
	topicID kadm.TopicID
}

// tag returns the metadata for this channel's commits to a topic of a Kafka cluster.
func (i *ingress) tag(kafka string, id kadm.TopicID) tag {
	return tag{cluster: hex.EncodeToString(i.clusterTag()), kafka: shortHash(kafka), channel: shortHash(i.in.Channel), topicID: id}
}

func shortHash(text string) string {
	sum := fsm.FingerprintOf(text)
	return hex.EncodeToString(sum[:6])
}

func (t tag) String() string {
	return fmt.Sprintf("%s%s kafka=%s channel=%s open=%t %x", tagPrefix, t.cluster, t.kafka, t.channel, t.open, t.topicID[:])
}

func parseTag(metadata string) (t tag, ok bool) {
	rest, ok := strings.CutPrefix(metadata, tagPrefix)
	words := strings.Fields(rest)
	if !ok || len(words) < 2 {
		return tag{}, false
	}
	id, err := hex.DecodeString(words[len(words)-1])
	t.cluster = words[0]
	copy(t.topicID[:], id)
	for _, word := range words {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "kafka":
			t.kafka = value
		case "channel":
			t.channel = value
		case "open":
			t.open = value == "true"
		}
	}
	return t, err == nil
}

// clusterTag identifies the spoolraft cluster. It is a hash of the cluster's ID. The ID itself must not be
// revealed, because peers use it to join the cluster.
func (i *ingress) clusterTag() []byte {
	sum := fsm.FingerprintOf("Kafka positions of " + i.in.ClusterID())
	return sum[:8]
}
