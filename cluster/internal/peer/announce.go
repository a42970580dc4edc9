package peer

// AnnounceCommit sends the commit index to each follower that has a pipeline and has not been sent that index yet.
// Raft would send it only with the next entry, or after its CommitTimeout of 50 to 100 ms. AnnounceCommit never
// blocks, and does nothing unless this node leads.
func (t *Transport) AnnounceCommit() {
	for p := range t.pipelines.Range {
		select {
		case p.(*pipeline).announce <- struct{}{}:
		default: // An announcement is already due, and has yet to read the commit index.
		}
	}
}

// runAnnouncements serves [Transport.AnnounceCommit] until the pipeline is closed.
func (p *pipeline) runAnnouncements() {
	for {
		select {
		case <-p.announce:
			p.sendCommitIndex(p.t.config.Raft.Load().CommitIndex())
		case <-p.closed:
			return
		}
	}
}

// sendCommitIndex sends the empty request that Raft would send after its CommitTimeout, unless that tells the
// follower nothing new. It checks the term after the caller has read the index, because a later leader's commit
// index says nothing about the entries that this pipeline has carried.
func (p *pipeline) sendCommitIndex(index uint64) {
	p.takeTurn()
	defer p.endTurn()
	a := p.tail
	isNews := min(index, a.PrevLogEntry) > a.LeaderCommitIndex
	if isNews && p.mayStillSend(a.Term) {
		a.LeaderCommitIndex = index
		_ = p.send(a) // The writer keeps its error, so Raft's next request fails too.
	}
}
