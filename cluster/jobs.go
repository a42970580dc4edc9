package cluster

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// pieceMessages is how many messages one command of a bulk job changes. It is small, so that later
// commands in the log do not wait long.
const pieceMessages = 250

// runJobs proposes the commands that advance bulk jobs and dead-letter moves, while this node leads. Each
// command handles at most pieceMessages messages. The progress is replicated, so the next leader continues
// the work. After each round of commands, the loop pauses for as long as the round took, which leaves half
// of the cluster's capacity to clients.
func (n *Node) runJobs(stop <-chan struct{}) {
	last := uint64(0)
	for pause := timeStep; ; {
		select {
		case <-time.After(pause):
		case <-stop:
			return
		}
		pause = timeStep
		if !n.raft.Serving() {
			continue
		}
		var tasks []fsm.Command
		if tasks, last = n.replica.NextTasks(last); len(tasks) == 0 {
			continue
		}
		for i := range tasks {
			tasks[i].Count = pieceMessages
		}
		begun := time.Now()
		// tasks holds a command that moves failed messages to a dead-letter queue, a command that advances a bulk
		// job, or both in that order. An error makes the loop pause for a whole timeStep. Check only the last
		// command's error, which is the job's if there is a job, so that a rejected dead-letter move does not slow
		// down the job.
		if err := n.DoAll(context.Background(), tasks)[len(tasks)-1].Err; err != nil {
			n.log.Debug("cannot advance a job or dead-letter move; retrying", "queue", tasks[0].Queue, "error", err)
			continue
		}
		pause = time.Since(begun)
	}
}
