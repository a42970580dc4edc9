package diskspace

import "golang.org/x/sys/windows"

// Measure returns the bytes available to this user, and the total size of the file system at
// path.
func Measure(path string) (free, size uint64, err error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, 0, err
	}
	err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	return free, size, err
}

// LacksInodes reports false, because Windows has no fixed number of them.
func LacksInodes(string) bool { return false }
