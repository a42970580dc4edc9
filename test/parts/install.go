package parts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spoolraft/spoolraft/internal/testtool"
)

// Install returns the path of a program from a Debian package. If the program is missing and the process
// runs as root on Debian, Install installs the package. If it cannot install the package, it returns an
// error that says what to do.
//
// Deprecated: The tests of this repository install nothing, and use internal/testtool.
func Install(program, debianPackage string) (string, error) {
	path, missing := testtool.Find(testtool.Tool{Name: program, Debian: debianPackage})
	if missing == nil || os.Getuid() != 0 {
		return path, missing
	}
	// The tests of other packages may install programs at the same time.
	lock := filepath.Join(os.TempDir(), "spoolraft-test-install.lock")
	if out, err := exec.Command("flock", lock, "sh", "-c", installScript, "sh", debianPackage).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w; installing %s failed: %v\n%s", missing, debianPackage, err, out)
	}
	return exec.LookPath(program)
}

// installScript installs a Debian package. A policy-rc.d that exits with 101 prevents the
// package from starting its service, and removing its new links keeps systemd from starting it at the next
// boot. A second argument replaces the root directory of those files.
const installScript = `export DEBIAN_FRONTEND=noninteractive
policy=$2/usr/sbin/policy-rc.d
if ! [ -e $policy ]; then
	trap "rm -f $policy" EXIT
	printf '#!/bin/sh\nexit 101\n' > $policy && chmod +x $policy
fi
get() { apt-get -q -y --no-install-recommends install "$1"; }
wants=$2/etc/systemd/system/multi-user.target.wants
before=$(echo "$wants"/*)
get "$1" || { apt-get -q update && get "$1"; }
status=$?
for link in "$wants"/*; do
	case " $before " in *" $link "*) ;; *) rm -f "$link" ;; esac
done
exit $status`
