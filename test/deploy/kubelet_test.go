package deploy

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// kubelet runs the containers of rendered pods as local processes. Each pod has a loopback
// address, and a directory that stands for its file system.
type kubelet struct {
	t       *testing.T
	dir     string
	network string
	secrets map[string]map[string]string // the contents of each secret and ConfigMap, by name and key
}

// pod is one pod on a kubelet.
type pod struct {
	*kubelet
	name, ip    string
	spec        corev1.PodSpec
	annotations map[string]string
}

func (k *kubelet) pod(name string, number int, template corev1.PodTemplateSpec) pod {
	p := pod{k, name, k.address(number), template.Spec, template.Annotations}
	p.updateVolumes(true)
	return p
}

func (k *kubelet) address(number int) string { return fmt.Sprint(k.network, number+1) }

func (p pod) path(in string) string { return filepath.Join(p.dir, p.name, in) }

// expand substitutes $(SPOOLRAFT_NODE_ID) in text, which is the only variable that the chart refers to.
func (p pod) expand(text string) string {
	return strings.ReplaceAll(text, "$(SPOOLRAFT_NODE_ID)", p.name)
}

// updateVolumes writes the secrets into the pod's mounts. As in Kubernetes, a mount of a subpath
// is written only when the pod starts, and an update empties it if it is a directory.
func (p pod) updateVolumes(starting bool) {
	for _, c := range append(p.spec.InitContainers, p.spec.Containers...) {
		for _, mount := range c.VolumeMounts {
			subPath := p.expand(cmp.Or(mount.SubPathExpr, mount.SubPath))
			if subPath != "" && !starting {
				if info, err := os.Stat(p.path(mount.MountPath)); err == nil && info.IsDir() {
					must(p.t, os.RemoveAll(p.path(mount.MountPath)))
				}
				continue
			}
			if subPath == "" {
				must(p.t, os.MkdirAll(p.path(mount.MountPath), 0o700))
			}
			for name, content := range p.filesOf(mount.Name) {
				if name, inside := strings.CutPrefix(name, subPath); inside {
					path := filepath.Join(p.path(mount.MountPath), name)
					must(p.t, os.MkdirAll(filepath.Dir(path), 0o700))
					must(p.t, os.WriteFile(path+".new", []byte(content), 0o600))
					must(p.t, os.Rename(path+".new", path))
				}
			}
		}
	}
}

// filesOf returns the files that secrets and annotations put into a volume.
func (p pod) filesOf(volume string) map[string]string {
	files := map[string]string{}
	add := func(secret string, items []corev1.KeyToPath) {
		if items == nil {
			files = p.secrets[secret]
		}
		for _, item := range items {
			files[item.Path] = p.secret(secret, item.Key)
		}
	}
	for _, v := range p.spec.Volumes {
		switch {
		case v.Name != volume:
		case v.Secret != nil:
			add(v.Secret.SecretName, v.Secret.Items)
		case v.Projected != nil:
			for _, source := range v.Projected.Sources {
				if p.secrets[source.Secret.Name] != nil || !*source.Secret.Optional {
					add(source.Secret.Name, source.Secret.Items)
				}
			}
		case v.DownwardAPI != nil:
			for _, item := range v.DownwardAPI.Items {
				files[item.Path] = p.annotations[strings.Split(item.FieldRef.FieldPath, "'")[1]]
			}
		}
	}
	return files
}

func (k *kubelet) secret(name, key string) string {
	content, found := k.secrets[name][key]
	if !found {
		k.t.Fatalf("the secret %s has no %s", name, key)
	}
	return content
}

// command returns the command that runs container c as a local process. If args are given, they replace
// the container's own arguments, as in kubectl exec.
func (p pod) command(program string, c corev1.Container, args ...string) *exec.Cmd {
	// These replacements stand in for the cluster's DNS.
	names := []string{"//spoolraft:", "//" + p.address(0) + ":", "spoolraft-nodes", p.address(0) + ":7946," + p.address(1) + ":7946," + p.address(2)}
	local := func(text string) string {
		if text = p.expand(text); strings.HasPrefix(text, "/") {
			return p.path(text)
		} else if strings.HasPrefix(text, ":") {
			return p.ip + text
		}
		return strings.NewReplacer(names...).Replace(text)
	}
	if args == nil {
		args = c.Args
	}
	cmd := exec.Command(program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, local(arg))
	}
	// Listen on the server's default ports, but only at this pod's loopback address.
	cmd.Env = []string{"HOME=" + p.path("/"), "SPOOLRAFT_HTTPS=" + local(":8443"), "SPOOLRAFT_PEER=" + local(":7000"), "SPOOLRAFT_GOSSIP=" + local(":7946")}
	for _, from := range c.EnvFrom {
		for name, value := range p.secrets[from.SecretRef.Name] {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	for _, env := range c.Env {
		value := local(env.Value)
		if from := env.ValueFrom; from != nil && from.FieldRef != nil {
			value = map[string]string{"metadata.name": p.name, "status.podIP": p.ip}[from.FieldRef.FieldPath]
		} else if from != nil && from.ConfigMapKeyRef != nil {
			value = p.secret(from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Key)
		} else if from != nil {
			value = p.secret(from.SecretKeyRef.Name, from.SecretKeyRef.Key)
		}
		cmd.Env = append(cmd.Env, env.Name+"="+value)
	}
	return cmd
}

// url returns the URL of a path at the pod's port with the given name.
func (p pod) url(scheme corev1.URIScheme, port, path string) string {
	for _, candidate := range p.spec.Containers[0].Ports {
		if candidate.Name == port {
			return fmt.Sprintf("%s://%s:%d%s", strings.ToLower(string(scheme)), p.ip, candidate.ContainerPort, path)
		}
	}
	p.t.Fatalf("the pod has no port %s", port)
	return ""
}
