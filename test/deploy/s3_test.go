package deploy

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// s3 is a SeaweedFS server that has a bucket named "backups".
type s3 struct {
	t      *testing.T
	remote map[string]string // the environment variables that define the rclone remote "s3"
}

func freePort(t *testing.T) string {
	_, port, _ := net.SplitHostPort(parts.FreeAddress(t))
	return port
}

func startS3(t *testing.T) s3 {
	dir, port := t.TempDir(), freePort(t)
	const identities = `{"identities": [{"name": "job", "credentials": [{"accessKey": "job", "secretKey": "secret"}], "actions": ["Admin", "Read", "Write", "List"]}]}`
	must(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600))
	args := []string{"server", "-dir=.", "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0",
		"-s3", "-s3.config=s3.json", "-s3.port=" + port, "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"}
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"} {
		args = append(args, fmt.Sprintf("-%s=%s", flag, freePort(t)))
	}
	server := testtool.Command(t, testtool.SeaweedFS, args...)
	server.Dir = dir
	background(t, server)
	return s3{t, map[string]string{
		"RCLONE_CONFIG": os.DevNull, "RCLONE_CONFIG_S3_TYPE": "s3", "RCLONE_CONFIG_S3_PROVIDER": "SeaweedFS", "RCLONE_CONFIG_S3_ENDPOINT": "http://127.0.0.1:" + port,
		"RCLONE_CONFIG_S3_ACCESS_KEY_ID": "job", "RCLONE_CONFIG_S3_SECRET_ACCESS_KEY": "secret",
	}}
}

// awaitBucket waits until the server has started, and creates the bucket.
func (s s3) awaitBucket() {
	await.UntilState(s.t, "the bucket", func() (bool, string) {
		out, err := s.rclone("mkdir", "s3:backups").CombinedOutput()
		return err == nil, string(out)
	})
}

func (s s3) env() (env []string) {
	for name, value := range s.remote {
		env = append(env, name+"="+value)
	}
	return env
}

func (s s3) rclone(args ...string) *exec.Cmd {
	cmd := testtool.Command(s.t, testtool.Rclone, args...)
	cmd.Env = s.env()
	return cmd
}
