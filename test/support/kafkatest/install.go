package kafkatest

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

//go:embed pom.xml
var pom []byte

const (
	version = "4.4.0"
	// installTimeout bounds a download of 43 MB.
	installTimeout = 5 * time.Minute
)

// install returns the directory with the broker's JAR files. It downloads them with Maven once
// per machine.
var install = sync.OnceValues(func() (string, error) {
	if _, err := testtool.Find(testtool.Java); err != nil {
		return "", fmt.Errorf("there is no real Kafka to test with: %w", err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	folder := filepath.Join(cache, "spoolraft-test", "kafka-"+version)
	if _, err := os.Stat(folder); err == nil {
		return folder, nil
	}
	if err := os.MkdirAll(filepath.Dir(folder), 0o755); err != nil {
		return "", err
	}
	// The tests of several packages may install Kafka at the same time. Each process downloads to its own
	// directory and then renames it. The first rename wins.
	work, err := os.MkdirTemp(filepath.Dir(folder), "kafka-*")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	if err := download(work); err != nil {
		return "", fmt.Errorf("there is no real Kafka to test with: Maven could not get its packages: %w", err)
	}
	if err := os.Rename(filepath.Join(work, "packages"), folder); err != nil {
		if _, there := os.Stat(folder); there != nil {
			return "", err
		}
	}
	return folder, nil
})

func download(work string) error {
	maven, err := testtool.Find(testtool.Maven)
	if err != nil {
		return err
	}
	project := filepath.Join(work, "pom.xml")
	if err := os.WriteFile(project, pom, 0o644); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), installTimeout)
	defer cancel()
	get := exec.CommandContext(ctx, maven, "-q", "-B", "-f", project, "-Dkafka="+version,
		"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory="+filepath.Join(work, "packages"))
	get.Env = testtool.Unhidden()
	if out, err := get.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out[:min(len(out), 2_000)])
	}
	return nil
}
