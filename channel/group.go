package channel

import (
	"cmp"
	"net/textproto"
)

func (p *parser) takeGroupFrom(step *EnqueueStep, from string) {
	if p.groupFrom == nil {
		p.groupFrom = map[*EnqueueStep]string{}
	}
	p.groupFrom[step] = from
}

// namesGroup reports whether the channel's own configuration gives a group to the messages of a step.
func (c *Config) namesGroup(step *EnqueueStep) bool {
	return c.groupFrom[step] != "" || c.Kafka != nil && c.Kafka.KeyAsGroup
}

// GroupHeaders returns the canonical names of the headers that the enqueue steps take groups from.
func (c *Config) GroupHeaders() (names []string) {
	for _, step := range c.Steps {
		if from := c.groupFrom[step.Enqueue]; from != "" && !isMember(from) {
			names = append(names, textproto.CanonicalMIMEHeaderKey(from))
		}
	}
	return names
}

// groupFor returns the group for the message of an enqueue step with the given group_from, or "" if it has
// none. That source takes precedence over a Kafka record's key. A missing value is not an error, because a
// webhook also delivers events that concern no entity.
func (l *load) groupFor(from string) string {
	return cmp.Or(groupOf([]byte(l.delivery.nameAt(from))), l.group)
}
