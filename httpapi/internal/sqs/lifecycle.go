package sqs

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// initialSettings are the settings of a new queue, which follow the defaults of SQS. They are given
// explicitly because the native defaults differ from those of SQS, and also vary between clusters.
var initialSettings = fsm.Settings{LeaseTimeoutSeconds: 30, MaxRetries: 5, UnlimitedRetries: true, DedupWindowSeconds: 300, RetentionSeconds: 345_600}

func createQueue(c *Call) *wire.Error {
	fifo := slices.ContainsFunc(c.Request.Attributes, func(p wire.Pair) bool { return p.Key == attrFIFO && strings.EqualFold(p.Value, "true") })
	if fifo != isFIFO(c.Queue) {
		return invalid("A FIFO queue needs both a name that ends in %s and the attribute %s set to true", fifoSuffix, attrFIFO)
	}
	given, err := c.givenAttributes()
	if err != nil {
		return err
	}
	meta, command := new(metadata).clone(), fsm.Command{Op: fsm.OpCreateQueue, Patch: fsm.FullPatch(initialSettings)}
	if err := addTags(meta, c.Request.Tags); err != nil {
		return err
	}
	if err := c.applyAttributes(given, meta, &command.Patch); err != nil {
		return err
	}
	keepExpiry(&command.Patch, &initialSettings)
	meta.DedupByGroup = meta.text(attrDedupScope) == "messageGroup"
	if command.Metadata, err = meta.encode(0); err != nil {
		return err
	}
	if err := c.create(&command, given, sortedPairs(meta.Tags)); err != nil {
		return err
	}
	c.catchUp()
	c.Response.Text("QueueUrl", c.queueURL(c.Queue))
	return nil
}

// create proposes the command that creates a queue. It also succeeds if the queue already exists with the
// given attributes and tags. It tries to read the queue first, because a cluster that is out of capacity
// would reject the command even if the queue exists.
func (c *Call) create(command *fsm.Command, attributes map[string]string, tags []wire.Pair) *wire.Error {
	for c.hasTime() {
		switch q, err := c.readQueue(c.Queue); {
		case err == nil:
			return c.compare(q, attributes, tags)
		case err != errNoQueue:
			return err
		case !c.Caller.Admin:
			return errNeedsAdmin("queue")
		}
		switch result, err := c.do(command); {
		case result.Code == fsm.CodeRetentionLimit && attributes[attrRetention] == "":
			command.Patch.To.RetentionSeconds = uint32(result.Max) // The client gave no retention, so use the longest that the spool allows.
		case result.Code != fsm.CodeQueueExists && result.Code != fsm.CodeQueueDeleting:
			return err
		}
	}
	return errConflict
}

func (c *Call) compare(q queue, attributes map[string]string, tags []wire.Pair) *wire.Error {
	if q.State != fsm.QueueActive {
		return wire.QueueDeletedRecently.Errorf("A queue with this name is draining, and will be deleted with its last message. Nothing was changed. Retry after that.")
	}
	if name := c.differentAttribute(q, attributes); name != "" {
		return wire.QueueNameExists.Errorf("A queue already exists with the same name and a different value for attribute %s. Nothing was changed. Use SetQueueAttributes to change it.", name)
	}
	if q.meta.differentTag(tags) != "" {
		return wire.QueueNameExists.Errorf("A queue already exists with the same name and different tags. Nothing was changed. Use TagQueue to change them.")
	}
	return nil
}

func getQueueURL(c *Call) *wire.Error {
	if _, err := c.readQueue(c.Queue); err != nil {
		return err
	}
	c.Response.Text("QueueUrl", c.queueURL(c.Queue))
	return nil
}

func deleteQueue(c *Call) *wire.Error {
	_, err := c.do(&fsm.Command{Op: fsm.OpDeleteQueue})
	if err == nil {
		c.catchUp()
	}
	return err
}

func purgeQueue(c *Call) *wire.Error {
	_, err := c.do(&fsm.Command{Op: fsm.OpPurge})
	return err
}

func rejectPermission(*Call) *wire.Error {
	return wire.UnsupportedOperation.Errorf("Queue permissions are not supported, because the scopes and spools of API keys control access. Nothing was changed. Use spoolraft key create.")
}
