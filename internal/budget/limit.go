package budget

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Limit is how much memory the process may use.
type Limit struct {
	Size Size   // 0 if the limit is unknown
	From string // the source of the limit, for the log
}

// Find returns the memory limit. It uses its argument if that is not 0, and otherwise GOMEMLIMIT. If
// neither is set, the limit is a fraction of the memory of the control group or the machine. The remainder
// is left for memory that Go does not count: kernel buffers, dirty pages and other processes.
func Find(asked Size) Limit {
	set := debug.SetMemoryLimit(-1)
	group, err := memlimit.FromCgroup()
	if err != nil {
		group = 0 // The process has no control group, or the group has no limit.
	}
	machine, err := memlimit.FromSystem()
	if err != nil {
		machine = 0
	}
	return choose(asked, set, group, machine)
}

func choose(asked Size, set int64, group, machine uint64) Limit {
	switch {
	case asked > 0:
		return Limit{asked, "--memory"}
	case set != math.MaxInt64:
		return Limit{Size(set), "GOMEMLIMIT"}
	case group > 0 && (machine == 0 || group/10*9 < machine/4*3):
		return Limit{Size(group / 10 * 9), "90% of what the control group allows"}
	case machine > 0:
		return Limit{Size(machine / 4 * 3), "75% of the machine's memory"}
	}
	return Limit{}
}
