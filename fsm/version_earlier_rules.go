package fsm

// EarlierID returns the id that SQS clients saw for a message before the cluster upgraded to log version
// [StableIDs]. A dead-lettered message kept the id that it had in its origin queue.
func EarlierID(id MessageID, o *Origin) StableID {
	if o != nil && o.DeadLettered {
		return StableID(o.ID)
	}
	return StableID(id)
}
