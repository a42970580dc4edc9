package parts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAnInstallationEnablesNoService(t *testing.T) {
	const wants = "etc/systemd/system/multi-user.target.wants/"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "apt-get"), []byte("#!/bin/sh\ntouch "+wants+"new.service"), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-ec", `mkdir -p usr/sbin $0; touch $0/old.service; sh -c "$1" sh package .; ls $0`, wants, installScript)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "old.service\n" {
		t.Errorf("got %v and the enabled services %q", err, out)
	}
}
