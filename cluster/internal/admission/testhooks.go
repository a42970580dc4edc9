package admission

// Accounts returns the controller's counts of work under way, by their names.
func (a *Controller) Accounts() map[string]int {
	cost := a.underWay.Total()
	return map[string]int{"admitted bytes of disk": int(cost.Disk), "admitted bytes of memory": int(cost.Memory)}
}
