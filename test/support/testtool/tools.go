package testtool

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// These are the tools that tests use. Add each new tool to [All] as well.
var (
	Age            = Tool{Name: "age", Debian: "age"}
	AgeKeygen      = Tool{Name: "age-keygen", Debian: "age"}
	Cargo          = Tool{Name: "cargo", advice: "install Rust 1.100 or later, for example with: rustup default stable"}
	Chromium       = Tool{Name: "chromium-headless-shell", Debian: "chromium-headless-shell", elsewhere: []string{"chromium", "chromium-browser", "google-chrome"}}
	CNIPlugins     = Tool{Name: "host-local", Debian: "containernetworking-plugins", elsewhere: []string{"/usr/lib/cni/host-local"}}
	Containerd     = Tool{Name: "containerd", Debian: "containerd"}
	IPTables       = Tool{Name: "iptables", Debian: "iptables", elsewhere: []string{"/usr/sbin/iptables"}}
	Curl           = Tool{Name: "curl", Debian: "curl", quick: true}
	Dpkg           = Tool{Name: "dpkg", advice: "run on Debian"}
	HAProxy        = Tool{Name: "haproxy", Debian: "haproxy", elsewhere: []string{"/usr/sbin/haproxy"}}
	Java           = Tool{Name: "java", check: succeeds("-version"), advice: "install Java 25 or later"}
	JavaCompiler   = Tool{Name: "javac", check: succeeds("-version"), advice: "install a JDK of Java 25 or later"}
	MariaDB        = Tool{Name: "mariadbd", Debian: "mariadb-server-core", elsewhere: []string{"/usr/sbin/mariadbd"}}
	Maven          = Tool{Name: "mvn", advice: "install Maven 3.10 or later"}
	MkfsBtrfs      = Tool{Name: "mkfs.btrfs", Debian: "btrfs-progs", elsewhere: []string{"/sbin/mkfs.btrfs"}}
	MkfsExt4       = Tool{Name: "mkfs.ext4", Debian: "e2fsprogs", elsewhere: []string{"/sbin/mkfs.ext4"}}
	MkfsXFS        = Tool{Name: "mkfs.xfs", Debian: "xfsprogs", elsewhere: []string{"/sbin/mkfs.xfs"}}
	Nginx          = Tool{Name: "nginx", Debian: "nginx", elsewhere: []string{"/usr/sbin/nginx"}}
	Node           = Tool{Name: "node", advice: "install Node 26 or later"}
	NPM            = Tool{Name: "npm", advice: "install Node 26 or later, which includes npm"}
	OpenSSL        = Tool{Name: "openssl", Debian: "openssl"}
	Prometheus     = Tool{Name: "prometheus", Debian: "prometheus"}
	Promtool       = Tool{Name: "promtool", Debian: "prometheus"}
	Redis          = Tool{Name: "redis-server", Debian: "redis-server"}
	ShellCheck     = Tool{Name: "shellcheck", Debian: "shellcheck"}
	SystemdAnalyze = Tool{Name: "systemd-analyze", Debian: "systemd"}

	CoreDNS               = Tool{Name: "coredns", conda: "coredns"}
	Kubelet               = Tool{Name: "kubelet", conda: "kubernetes-node"}
	Etcd                  = Tool{Name: "etcd", conda: "etcd"}
	Helm                  = Tool{Name: "helm", conda: "kubernetes-helm"}
	KubeAPIServer         = Tool{Name: "kube-apiserver", conda: "kubernetes-server"}
	KubeControllerManager = Tool{Name: "kube-controller-manager", conda: "kubernetes-server"}
	Kubectl               = Tool{Name: "kubectl", conda: "kubernetes-client"}
	OpenTofu              = Tool{Name: "tofu", conda: "opentofu=1.11.5 terraform-provider-aws=6.46.0", check: besideProviders}
	RabbitMQ              = Tool{Name: "rabbitmq-server", conda: "rabbitmq-server", check: besideErlang}
	Rclone                = Tool{Name: "rclone", Debian: "rclone"}
	SeaweedFS             = Tool{Name: "weed", conda: "seaweedfs"}

	// Python is an interpreter that can create virtual environments.
	Python = Tool{Name: "python3", check: interpreter, advice: "install Python 3.15 or later, with its module venv"}
	// PostgreSQL is the server program. initdb and pg_ctl are in the same directory.
	PostgreSQL = Tool{Name: "postgres", Debian: "postgresql", elsewhere: []string{"/usr/lib/postgresql/*/bin/postgres"}, check: filepath.EvalSymlinks}

	// Docker is the Docker client. It counts as available only if its engine responds.
	Docker = Tool{Name: "docker", check: succeeds("version"), advice: "install and start a Docker engine (on Debian: apt-get install docker.io docker-compose), and be root or in the group docker"}
	// DockerCompose is the standalone Compose program, which is used if Docker lacks the
	// Compose plugin.
	DockerCompose = Tool{Name: "docker-compose", Debian: "docker-compose"}
	// CurrentCompose is a release of Compose that has "include", which Debian's lacks.
	CurrentCompose = Tool{Name: "current-compose", conda: "docker-compose", elsewhere: []string{filepath.Join(Tool{conda: "docker-compose"}.condaPrefix(), "bin/docker-compose")}}

	// FUSE is the fusermount3 program, with permission to mount a user-space file system. Root does not need
	// the program, so looking it up as root returns an empty path.
	FUSE = Tool{Name: "fusermount3", check: opensFUSE, advice: "run on Linux with /dev/fuse, as root or with fusermount3 (on Debian: apt-get install fuse3)"}
	// Mount is the mount program, with permission to mount a tmpfs.
	Mount = Tool{Name: "mount", check: mounts, advice: "run as root on Linux"}
	// IP is the ip program, with permission to create a network namespace. Its package also has tc and ss.
	IP = Tool{Name: "ip", Debian: "iproute2", elsewhere: []string{"/usr/sbin/ip"}, check: createsNetworks, advice: "run as root on Linux"}
	// NFT is the program of the packet filter.
	NFT = Tool{Name: "nft", Debian: "nftables", elsewhere: []string{"/usr/sbin/nft"}}
	// Unshare is the unshare program, with permission to create a user namespace and mount a
	// tmpfs in it.
	Unshare = Tool{Name: "unshare", advice: "run on Linux with user namespaces enabled",
		check: succeeds("--user", "--map-root-user", "--mount", "mount", "-t", "tmpfs", "tmpfs", os.TempDir())}
	// CgroupV1 is the unshare program, on a machine with the control groups that the tests' own Kubernetes needs.
	CgroupV1 = Tool{Name: "cgroup-v1", elsewhere: []string{"unshare"}, check: onCgroupV1, advice: "name another cluster, as docs/contributing/testing.md shows"}
)

// All lists every tool, so that scripts and manual pages can request one by name.
var All = []Tool{
	Age, AgeKeygen, Cargo, Chromium, Curl, Dpkg, Java, JavaCompiler, Maven, Node, NPM, OpenSSL, Prometheus, Promtool, Redis, ShellCheck, SystemdAnalyze,
	CgroupV1, CNIPlugins, Containerd, CoreDNS, CurrentCompose, IP, IPTables, Kubelet, NFT,
	Etcd, Helm, KubeAPIServer, KubeControllerManager, Kubectl, OpenTofu, RabbitMQ, Rclone, SeaweedFS,
	HAProxy, MariaDB, MkfsBtrfs, MkfsExt4, MkfsXFS, Nginx, Python, PostgreSQL, Docker, DockerCompose, FUSE, Mount, Unshare,
}

// output runs a program and returns its standard output.
func output(path string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := command(path, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s does not work here (%w: %s)", filepath.Base(path), err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

func succeeds(args ...string) func(string) (string, error) {
	return func(path string) (string, error) {
		_, err := output(path, args...)
		return path, err
	}
}

// interpreter returns the path of the real Python interpreter. The given path may be a version manager's
// shim, which could stop working if PATH changes.
func interpreter(path string) (string, error) {
	return output(path, "-c", "import ensurepip, sys; print(sys.executable)")
}

// besideErlang rejects a distribution's rabbitmq-server in /usr/sbin, which switches to the service's user.
func besideErlang(path string) (string, error) {
	_, err := os.Stat(filepath.Join(filepath.Dir(path), "epmd"))
	return path, err
}

// besideProviders rejects an OpenTofu that would have to download its providers.
func besideProviders(path string) (string, error) {
	_, err := os.Stat(filepath.Join(filepath.Dir(path), "../plugins"))
	return path, err
}

func onCgroupV1(path string) (string, error) {
	if _, err := os.Stat("/sys/fs/cgroup/memory/tasks"); err != nil {
		return "", fmt.Errorf("this machine lacks cgroup v1 (%w)", err)
	}
	return path, nil
}

func opensFUSE(path string) (string, error) {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	return path, device.Close()
}

// createsNetworks tries to create a bridge, in a network namespace that ends with the attempt.
func createsNetworks(path string) (string, error) {
	_, err := output(lookPath("unshare"), "--net", path, "link", "add", "hub", "type", "bridge")
	return path, err
}

// mounts tries to mount a tmpfs. It uses a separate mount namespace, so no mount is left
// behind.
func mounts(path string) (string, error) {
	_, err := output(lookPath("unshare"), "--mount", path, "-t", "tmpfs", "tmpfs", os.TempDir())
	return path, err
}
