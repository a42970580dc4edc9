package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"time"
)

// operator is the HTTP client for membership changes. Its timeout allows for a leader election.
var operator = &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// Add implements Growable.
func (p *Process) Add() (string, error) {
	p.mu.Lock()
	name := "n" + strconv.Itoa(len(p.nodes)+1)
	p.mu.Unlock()
	n, err := p.newNode(name)
	if err != nil {
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nodes = append(p.nodes, n)
	return name, nil
}

const (
	removeTimeout = 30 * time.Second
	// removedExitTimeout is how long a removed node may take to learn of its removal and exit.
	removedExitTimeout = 10 * time.Second
	// removedCode is the exit code of a node that was removed.
	removedCode   = 6
	retryInterval = 200 * time.Millisecond
)

// Retire implements Growable. The node cannot be started during the call. Retire must know for certain
// whether the removal succeeded: a node that is still a member must keep its data directory, whereas a
// removed node must not restart with its old data.
func (p *Process) Retire(ctx context.Context, node string, permanent bool) (byItself bool, err error) {
	n := p.node(node)
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	n.mu.Lock()
	n.wanted = false // The node is expected to exit by itself, and must not be restarted.
	cmd, done := n.cmd, n.done
	n.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	if err := p.remove(ctx, node); err != nil {
		return false, errors.Join(err, n.launch(func() bool {
			n.wanted = true
			return true
		}))
	}
	if cmd != nil {
		if byItself, err = awaitRemovedExit(cmd, done); err != nil {
			err = fmt.Errorf("%s: %w: %s", node, err, n.lastLogLine())
		}
	}
	err = errors.Join(err, n.kill(), n.whileUnmounted(n.wipe))
	n.mu.Lock()
	n.older = false
	n.mu.Unlock()
	if permanent { // Drop the node, so that later attempts by other faults to start it have no effect.
		p.mu.Lock()
		n.dropped = true
		p.mu.Unlock()
		err = errors.Join(err, n.closeLocked())
	}
	return byItself, err
}

// HasVersions implements Versioned.
func (p *Process) HasVersions() error {
	if p.opts.Older == "" {
		return errors.New("it needs an older server: name one with --older")
	}
	return nil
}

// SwitchVersion implements Versioned.
func (p *Process) SwitchVersion(node string) (which string) {
	n := p.node(node)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.older = !n.older
	if n.older {
		return "back to the older version"
	}
	return "to the newer version"
}

// awaitRemovedExit waits for a removed node to exit by itself. It is not an error if the node
// does not, because another fault may have stopped, killed, isolated or paused it.
func awaitRemovedExit(cmd *exec.Cmd, done <-chan struct{}) (byItself bool, err error) {
	select {
	case <-done:
	case <-time.After(removedExitTimeout):
		return false, nil
	}
	switch code := cmd.ProcessState.ExitCode(); code {
	case removedCode:
		return true, nil
	case 0, -1:
		return false, nil
	default:
		return false, fmt.Errorf("it was removed and exited with code %d, not %d", code, removedCode)
	}
}

// remove sends the removal request to each node in turn, until the removal has definitely succeeded or
// been refused. After the response to an attempt is lost, remove no longer treats a refusal as definite,
// because that attempt may still take effect.
func (p *Process) remove(ctx context.Context, node string) error {
	instance, lastResponse, uncertain := "", "no node responds", false
	for {
		for _, n := range p.present() {
			if n.name == node || !n.responsive() {
				continue
			}
			if instance == "" {
				if instance = instanceOf(ctx, n.directURL(), node); instance == "" {
					continue
				}
			}
			status, body, err := request(ctx, operator, http.MethodDelete, n.directURL()+"/v1/cluster/nodes/"+node+"?instance="+instance)
			if err != nil {
				body = err.Error()
			}
			lastResponse = fmt.Sprintf("%s responded with %d: %.200s", n.name, status, body)
			switch {
			case status == http.StatusNoContent, status == http.StatusNotFound:
				return nil
			case status == http.StatusConflict && !uncertain:
				return fmt.Errorf("%w: %s", ErrRefused, lastResponse)
			case status != http.StatusConflict && status != http.StatusServiceUnavailable:
				uncertain = true
			}
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return fmt.Errorf("%s was not removed: %s", node, lastResponse)
		}
	}
}

// instanceOf asks the API at the given URL for the instance id of the cluster member whose name is the
// parameter "node". The instance id tells apart two members that share a name, which happens while one is
// about to replace the other. instanceOf returns "" if two members have that name, if the member is still
// joining, or if the cluster is unhealthy.
func instanceOf(ctx context.Context, api, node string) string {
	status, body, err := request(ctx, operator, http.MethodGet, api+"/v1/cluster")
	var o struct {
		Healthy bool
		Nodes   []struct{ Name, Instance, Role string }
	}
	if err != nil || status != http.StatusOK || json.Unmarshal([]byte(body), &o) != nil || !o.Healthy {
		return ""
	}
	found := ""
	for _, n := range o.Nodes {
		if n.Name != node || n.Role == "joining" {
			continue
		}
		if found != "" {
			return ""
		}
		found = n.Instance
	}
	return found
}

// Transfer implements Growable.
func (p *Process) Transfer(ctx context.Context, node string) (response string, err error) {
	for _, n := range p.present() {
		if n.responsive() {
			status, _, err := request(ctx, operator, http.MethodPost, n.directURL()+"/v1/cluster/transfer?to="+node)
			return strconv.Itoa(status), err
		}
	}
	return "", errors.New("no node responds")
}
