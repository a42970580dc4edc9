package sqs

import (
	"strings"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxTags           = 50
	maxTagKeyLength   = 128
	maxTagValueLength = 256
)

func addTags(to *metadata, tags []wire.Pair) *wire.Error {
	for _, tag := range tags {
		switch {
		case tag.Key == "" || utf8.RuneCountInString(tag.Key) > maxTagKeyLength || !wire.ValidText(tag.Key):
			return invalid("The tag key %s is invalid: it must be text of 1 to %d characters", wire.Quote(tag.Key), maxTagKeyLength)
		case hasPrefixFold(tag.Key, "aws:"):
			return invalid("The tag key %s is invalid: the prefix aws: is reserved", wire.Quote(tag.Key))
		case utf8.RuneCountInString(tag.Value) > maxTagValueLength || !wire.ValidText(tag.Value):
			return invalid("The value of the tag %s is invalid: it must be text of at most %d characters", wire.Quote(tag.Key), maxTagValueLength)
		}
		to.Tags[tag.Key] = tag.Value
	}
	if len(to.Tags) > maxTags {
		return invalid("Too many tags: a queue can have at most %d", maxTags)
	}
	return nil
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

func tagQueue(c *Call) *wire.Error {
	if len(c.Request.Tags) == 0 {
		return missing("Tags")
	}
	if !c.Caller.Admin {
		q, err := c.readQueue(c.Queue)
		if err != nil {
			return err
		}
		return unlessDifferent(q.meta.differentTag(c.Request.Tags))
	}
	return c.update(func(next *metadata, _ *fsm.Patch) *wire.Error { return addTags(next, c.Request.Tags) })
}

func untagQueue(c *Call) *wire.Error {
	if len(c.Request.TagKeys) == 0 {
		return missing("TagKeys")
	}
	return c.update(func(next *metadata, _ *fsm.Patch) *wire.Error {
		for _, key := range c.Request.TagKeys {
			delete(next.Tags, key)
		}
		return nil
	})
}

func listQueueTags(c *Call) *wire.Error {
	q, err := c.readQueue(c.Queue)
	if err == nil {
		c.Response.Pairs(wire.Name{JSON: "Tags", Element: "Tag", Key: "Key"}, sortedPairs(q.meta.Tags))
	}
	return err
}
