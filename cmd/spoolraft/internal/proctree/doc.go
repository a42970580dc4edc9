// Package proctree supervises a command together with the processes that it starts.
//
// On Unix a command runs in its own session. Unlike a process group, a session keeps the
// children of timeout(1) and of shells with job control, and it has no controlling terminal,
// so a prompt fails instead of stopping the command. On Windows a command runs in a job object.
//
// A process that leaves the session is a daemon. It survives its command's exit, but not its
// cancellation. Every signal that the package sends to a command is logged.
package proctree
