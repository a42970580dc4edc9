package membership

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/versions"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// This file sends a [Joiner]'s requests.

// request sends a join request to the discovered members in turn, and follows their redirects to the
// leader. It returns as soon as the leader responds, or as soon as a member rejects this node's data
// directory as an outdated or cloned copy. It returns such a rejection even if other members have accepted
// the node.
func (j *Joiner) request(cluster string, running bool) (best JoinResponse) {
	self := j.cfg.Announcement()
	self.ClusterID, self.HasState = cluster, running
	best.Why = noResponse
	var ask []member.ID
	for _, p := range j.cfg.Discovery.Peers() {
		if p.ClusterID == cluster && p.ID() != j.cfg.Raft.Self() {
			ask = append(ask, p.ID())
		}
	}
	asked := make(map[member.ID]bool)
	for len(ask) > 0 {
		to := ask[0]
		ask = ask[1:]
		if asked[to] {
			continue
		}
		asked[to] = true
		response, err := j.requestOf(to, JoinRequest{self, running, self.Knows})
		switch {
		case err != nil:
			j.cfg.Log.Debug("a member did not respond", "peer", to, "error", err)
			if problem := peer.CertificateProblem(self.NodeID, to.Node(), err); problem != "" && best.Why == noResponse {
				best = JoinResponse{Why: problem, Warn: true, rejected: true}
			}
			continue
		case response.Leader == to || response.Lapse != mesh.LapseNone:
			return response
		case response.Leader != "":
			ask = append([]member.ID{response.Leader}, ask...)
		}
		if !best.Welcome && !best.belowFloor {
			best = response
		}
	}
	return best
}

// requestOf asks one member. It first asks for the member's status, because a cluster below the floor would
// add this node, which could then never get its log.
func (j *Joiner) requestOf(to member.ID, r JoinRequest) (JoinResponse, error) {
	conn, err := j.cfg.Dialer.Dial(r.ClusterID, peer.KindLink, to, mesh.DialTimeout)
	if err != nil {
		return JoinResponse{}, err
	}
	l := peer.NewLink(to, conn)
	defer l.Close()
	probe := mesh.Status{Knows: r.Knows, CopyStatus: mesh.CopyStatus{Probe: true}}
	var status mesh.Status
	switch err := j.exchange(l, peer.FramePing, probe, peer.FramePong, &status); {
	case err != nil:
		return JoinResponse{}, err
	case status.Knows < j.cfg.Floor:
		return JoinResponse{Why: versions.TooOld("its members"), Warn: true, belowFloor: true}, nil
	case status.ServesBelow(j.cfg.Floor):
		return JoinResponse{Why: versions.Unfinished("its members"), Warn: true, belowFloor: true}, nil
	}
	var response JoinResponse
	err = j.exchange(l, peer.FrameJoin, r, peer.FrameJoinResponse, &response)
	return response, err
}

// exchange sends a request as JSON, and decodes the response.
func (j *Joiner) exchange(l *peer.Link, typ peer.FrameType, request any, responseType peer.FrameType, response any) error {
	doc, err := json.Marshal(request)
	if err != nil {
		return err
	}
	type reply struct {
		frame peer.Frame
		err   error
	}
	done := make(chan reply, 2) // A closing link can call the callback a second time.
	l.Request(typ, doc, func(f peer.Frame, err error) bool {
		done <- reply{f, err}
		return true
	})
	select {
	case p := <-done:
		if p.err != nil {
			return p.err
		}
		if p.frame.Type != responseType {
			return peer.ErrBadFrame
		}
		return json.Unmarshal(p.frame.Payload, response)
	case <-time.After(joinTimeout):
		return errors.New("the request timed out")
	case <-j.cfg.Life.Tasks().Stopping():
		return lifecycle.ErrClosing
	}
}
