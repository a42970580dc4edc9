package parts

import "github.com/spoolraft/spoolraft/internal/testtool"

// Install returns the path of a program from a Debian package. If the program is missing and the process
// runs as root on Debian, Install installs the package. If it cannot install the package, it returns an
// error that says what to do.
//
// Deprecated: The tests of this repository use internal/testtool.
func Install(program, debianPackage string) (string, error) {
	return testtool.Find(testtool.Tool{Name: program, Debian: debianPackage})
}
