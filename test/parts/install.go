package parts

import "github.com/spoolraft/spoolraft/internal/testtool"

// Install returns the path of a program of a Debian package. If the program is missing, root on
// Debian installs it. Otherwise the error says what to do.
//
// Deprecated: The tests of this repository use internal/testtool.
func Install(program, debianPackage string) (string, error) {
	return testtool.Find(testtool.Tool{Name: program, Debian: debianPackage})
}
