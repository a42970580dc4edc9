package diskspace

import "fmt"

// OldData says how much disk space a node's old data takes, and how to free it.
func OldData(bytes uint64) string {
	return fmt.Sprintf("old data from a restore, a recovery or a reset takes %d MiB, which spoolraft cluster prune on that node frees", (bytes+1<<20-1)>>20)
}

// OldDataSentence returns [OldData] as a sentence to append to an error about a full node, or "" if there is no old data.
func OldDataSentence(bytes uint64) string {
	if bytes == 0 {
		return ""
	}
	return " Its " + OldData(bytes) + "."
}
