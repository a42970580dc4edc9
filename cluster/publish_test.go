package cluster

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A message that is published at a follower is routed by the subscriptions' filters. It wakes a long poll
// in each queue that gets a copy.
func TestAPublishWakesEverySubscriber(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader, follower := c.leader(), c.followers()[0]
		mustDo(t, leader, fsm.Command{Op: fsm.OpCreateTopic, Topic: "all"})
		filters := map[string]string{"all": "", "paid": `{"paid":[true]}`, "unpaid": `{"paid":[false]}`}
		for queue, filter := range filters {
			makeQueue(t, leader, queue)
			mustDo(t, leader, fsm.Command{Op: fsm.OpSubscribe, Topic: "all", Queue: queue, Subscription: &fsm.Subscription{Filter: filter, FilterOnPayload: true}})
		}
		var polls []<-chan received
		for _, queue := range []string{"all", "paid"} {
			polls = append(polls, receiving(within(t), follower, queue))
			waiting(t, func() *Node { return leader }, queue, 1)
		}
		published := mustDo(t, follower, fsm.Command{Op: fsm.OpSend, Topic: "all", Payload: `{"paid":true}`})
		if published.Code != fsm.CodeOK || len(published.Targets) != 2 {
			t.Fatalf("the publish has the result %+v", published)
		}
		for _, poll := range polls {
			if got := <-poll; got.err != nil || got.r.Publication == nil || got.r.Publication.ID != published.ID {
				t.Errorf("a long poll ended with %+v, %v", got.r, got.err)
			}
		}
	})
}
