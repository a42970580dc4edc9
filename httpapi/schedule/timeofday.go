package schedule

// Clock is a node that knows the cluster's time.
type Clock interface {
	// NowMs returns this node's estimate of log time, which is the clock that lease deadlines refer to. It can
	// differ from the node's own clock.
	NowMs() int64
	// LeaderTimeMs returns the time on which the clocks agree, and whether this node leads and trusts that time.
	LeaderTimeMs() (int64, bool)
}

// TimeOfDayMs returns the time that schedules follow. That is log time, unless the clocks were set back.
func TimeOfDayMs(node Clock) int64 {
	ms, _ := timeOfDayMs(node)
	return ms
}

func timeOfDayMs(node Clock) (ms int64, setBack bool) {
	logMs := node.NowMs()
	if clockMs, _ := node.LeaderTimeMs(); logMs-clockMs > graceSeconds*1000 {
		return clockMs, true
	}
	return logMs, false
}
