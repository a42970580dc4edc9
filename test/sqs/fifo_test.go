package sqs

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func TestFIFOAnExtendedMessageHoldsBackTheRestOfItsGroup(t *testing.T) {
	s := connect(t)
	all := []string{"1", "2", "3"}
	for extended := range all {
		s.run(fmt.Sprint("message ", extended+1), func(s *session) {
			q := s.fifo()
			q.send(all...)
			got := q.receive(3, all...)
			q.hide(7200, got[extended])
			q.hide(1, slices.Delete(got, extended, extended+1)...)
			q.awaitCounts(2, 1, 0)
			q.receive(10, all[:extended]...)
		})
	}
}

func TestFIFOAGroupWaitsUntilAllItsMessagesAreDeleted(t *testing.T) {
	s := connect(t)
	for first := range 2 {
		s.run(fmt.Sprint("message ", first+1, " is deleted first"), func(s *session) {
			q := s.fifo()
			q.send("1", "2", "3", "4")
			got := q.receive(2, "1", "2")
			q.receive(10)
			q.delete(got[first])
			q.receive(10)
			woken := q.poll(10)
			q.delete(got[1-first])
			equal(s, "the waiting poll", woken(), []string{"3", "4"})
		})
	}
}

func TestFIFOAReleasedMessageReturnsAloneBehindOtherGroups(t *testing.T) {
	q := connect(t).fifo()
	q.send("1", "2")
	got := q.receive(2, "1", "2")
	q.sendTo(new("other"), "other")
	q.hide(0, got[0])
	q.receive(10, "other", "1")
}

func TestFIFOANewMessageDoesNotUnblockItsGroup(t *testing.T) {
	q := connect(t).fifo()
	q.send("1")
	q.receive(1, "1")
	q.send("2")
	q.receive(10)
}

func TestFIFOBlockedMessagesCountAsVisible(t *testing.T) {
	q := connect(t).fifo()
	q.send("1", "2", "3")
	q.receive(1, "1")
	q.awaitCounts(2, 1, 0)
}

func (q *queue) sendKeyed(body, group, id string) *sqs.SendMessageOutput {
	q.Helper()
	return do(q, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: &body, MessageGroupId: &group, MessageDeduplicationId: &id})
}

func TestFIFODeduplication(t *testing.T) {
	q := connect(t).fifo()
	first := q.sendKeyed("first", "a", "id")
	// The repeat has a different body, so this also tests the MD5 in the response. The SDK fails the call
	// unless that MD5 matches the body that it has just sent.
	equal(t, "ID of a repeat in another group", q.sendKeyed("second", "b", "id").MessageId, first.MessageId)
	q.sendKeyed("first", "a", "another-id")
	byContent := q.sendTo(new("a"), "content")
	equal(t, "ID of a repeat by digest", q.sendKeyed("other", "a", hexSHA256("content")).MessageId, byContent.MessageId)
	batch := do(t, q.SendMessageBatch, q.entries("twice", "twice")).Successful
	equal(t, "ID of a repeat in a batch", batch[1].MessageId, batch[0].MessageId)

	got := q.receive(10, "first", "first", "content", "twice")
	equal(t, "explicit ID", got[0].Attributes["MessageDeduplicationId"], "id")
	equal(t, "derived ID", got[2].Attributes["MessageDeduplicationId"], hexSHA256("content"))
	equal(t, "group", got[0].Attributes["MessageGroupId"], "a")
	equal(t, "sequence number", got[0].Attributes["SequenceNumber"], *first.SequenceNumber)
	if !regexp.MustCompile(`^\d{20}$`).MatchString(*first.SequenceNumber) || *byContent.SequenceNumber <= *first.SequenceNumber {
		t.Errorf("the sequence numbers are %s and %s", *first.SequenceNumber, *byContent.SequenceNumber)
	}
}

func TestFIFODeduplicationByGroup(t *testing.T) {
	q := connect(t).fifo("DeduplicationScope", "messageGroup")
	q.sendKeyed("1", "a", "bc")
	q.sendKeyed("2", "ab", "c")
	q.sendKeyed("3", "other", "bc")
	q.sendKeyed("repeat", "a", "bc")
	q.set("DeduplicationScope", "queue")
	q.sendKeyed("4", "after", "bc") // The earlier sends with this id hold it only for their groups.
	q.sendKeyed("repeat", "later", "bc")
	q.receive(10, "1", "2", "3", "4")
}

func TestFIFOAReceiveAttemptCanBeRepeated(t *testing.T) {
	q := connect(t).fifo()
	q.send("1", "2")
	in := &sqs.ReceiveMessageInput{QueueUrl: q.url, MaxNumberOfMessages: 10, ReceiveRequestAttemptId: new("attempt")}
	occurred := q.inject("drop")
	first := do(t, q.ReceiveMessage, in).Messages
	occurred()
	equal(t, "bodies", bodies(first), []string{"1", "2"})
	equal(t, "the repeat at another node", do(t, q.at(q.cluster.nodes[0]).ReceiveMessage, in).Messages, first)
	q.delete(first...)
	q.delete(first...) // An SDK repeats the request like this after a lost response.
	refused(t, invalidValue, q.ReceiveMessage, in)
}
