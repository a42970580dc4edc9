// Package proctree supervises a command together with the processes that it starts.
//
// On Unix, a command runs in its own session. A process group would not be enough, because timeout(1) and
// shells with job control move their children to other groups. The session also has no controlling
// terminal, so a command that prompts for input fails instead of being suspended. On Windows, a command
// runs in a job object.
//
// The package treats a descendant that leaves the session as a daemon. It leaves a daemon running if the
// command exits by itself, but stops the daemon if the command is canceled. The package logs every signal
// that it sends to a command.
package proctree
