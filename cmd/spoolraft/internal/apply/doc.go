// Package apply makes a spool match a directory of queue files, through the public API.
//
// [ReadSpool] reads the present state, [NewPlan] compares it with the files without any request, and [Plan.Run]
// makes one request for each step. Nothing is kept between runs. Every step leaves a state from which a new plan
// reaches the same end, so an interrupted run only needs to be repeated.
//
// planner.go has the order of the steps. queues.go, topics.go and schedules.go each plan one kind, and the files
// that end in effects.go say what those steps mean for running programs. drafts.go turns a spool back into files.
//
// A starting node uses the same planner through [Declare], which takes only some of the steps.
package apply
