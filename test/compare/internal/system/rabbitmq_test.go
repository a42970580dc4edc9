package system

import "testing"

func TestQuorumLeaderNeedsThreeVoters(t *testing.T) {
	const two = `[{"Node Name":"n1@localhost","Raft State":"follower","Membership":"voter"},{"Node Name":"n2@localhost","Raft State":"leader","Membership":"voter"}`
	for third, ready := range map[string]bool{
		`,{"Raft State":"follower","Membership":"voter"}`:      true,
		`,{"Raft State":"follower","Membership":"promotable"}`: false,
		`,{"Raft State":"noproc"}`:                             false,
		``:                                                     false,
	} {
		if leader, err := quorumLeader([]byte(two + third + "]")); (err == nil) != ready || ready && leader != 1 {
			t.Errorf("with %q, got %d, %v", third, leader, err)
		}
	}
}
