package schedule

// logClock is a node that knows log time.
type logClock interface{ NowMs() int64 }

// TimeOfDayMs returns the time that schedules follow. That is log time, unless the clocks were set back.
func TimeOfDayMs(node logClock) int64 {
	ms, _ := timeOfDayMs(node)
	return ms
}

func timeOfDayMs(node logClock) (ms int64, setBack bool) {
	logMs := node.NowMs()
	if n, ok := node.(interface{ LeaderTimeMs() (int64, bool) }); ok {
		if clockMs, _ := n.LeaderTimeMs(); logMs-clockMs > graceSeconds*1000 {
			return clockMs, true
		}
	}
	return logMs, false
}
