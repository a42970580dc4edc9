package exit

import "fmt"

// The exit codes of every command.
const (
	Done     = 0 // The command succeeded.
	Failed   = 1 // The command failed and changed nothing.
	Usage    = 2 // The arguments or the configuration are invalid, so nothing was attempted.
	Nothing  = 3 // No message was available.
	Refused  = 4 // The server rejected the request, so nothing changed.
	Unknown  = 5 // Something may have changed.
	Removed  = 6 // For serve only: the node was removed from the cluster, or must not run because its data directory could endanger the cluster's data.
	NoResult = 7 // For --wait only: the message has ended without success.
)

// UsageError reports an invalid command line.
type UsageError struct{ Text string }

func (e UsageError) Error() string { return e.Text }

// Usagef returns a [UsageError].
func Usagef(format string, args ...any) error {
	return UsageError{fmt.Sprintf(format, args...)}
}

// Failure wraps an error that is not a usage error and that changed nothing.
type Failure struct{ Err error }

func (f Failure) Error() string { return f.Err.Error() }

func (f Failure) Unwrap() error { return f.Err }

// ExitCode returns Failed.
func (f Failure) ExitCode() int { return Failed }

// Unfinished is the error of a command that did only part of its work.
type Unfinished struct{ Text string }

func (u Unfinished) Error() string { return u.Text }

// ExitCode reports that something may have changed.
func (Unfinished) ExitCode() int { return Unknown }

// Unsuccessful is the error of a wait for a message that has ended without success.
type Unsuccessful struct{ Text string }

func (u Unsuccessful) Error() string { return u.Text }

// ExitCode returns NoResult.
func (Unsuccessful) ExitCode() int { return NoResult }

// Partly wraps an error that occurred after the command had already changed something, so that the command
// exits with [Unknown]. format and args describe what has changed. If err is nil, Partly returns nil.
func Partly(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", Unfinished{fmt.Sprintf(format, args...)}, err)
}

// AfterSome returns the error of a loop that failed after n completed steps. Unless n is 0, it wraps err
// with [Partly], so that the command reports the completed steps and exits with [Unknown].
func AfterSome(err error, n int, what string) error {
	if n == 0 {
		return err
	}
	return Partly(err, "%s: %d. The next step failed", what, n)
}

// OutputError wraps the error of writing the output, or returns nil if there was none.
func OutputError(err error) error {
	if err != nil {
		return outputFailure{err}
	}
	return nil
}

// outputFailure wraps an error that occurred while writing the output. Its exit code is [Unknown],
// because the user cannot see what the command did.
type outputFailure struct{ err error }

func (f outputFailure) Error() string { return "the output could not be written: " + f.err.Error() }

// ExitCode returns Unknown.
func (outputFailure) ExitCode() int { return Unknown }
