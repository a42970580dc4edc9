package disks

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func TestRestartAfterAFailedFsync(t *testing.T) {
	binary := server(t)
	for _, store := range []string{"wal", "bolt"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			onEachDisk(t, binary, func(t *testing.T, c *cluster) {
				c.begin("--log-store", store)
				c.eachVolume((*volume).exhaustPool)
				await.Until(t, "a node stops over a failed fsync", func() bool { return c.send(1<<20) != nil && !c.allRun() })
				c.kill()
				for _, v := range c.volumes {
					if must(t, v.resizePool(volumeBytes)); !v.writable() {
						t.Log("the file system has shut down, so its page cache cannot be kept")
						v.remount()
					}
				}
				c.start()
				c.store(10, 100)
				c.rebootAndAudit()
			})
		})
	}
}

func TestAFullVolume(t *testing.T) {
	onEachDisk(t, server(t), func(t *testing.T, c *cluster) {
		c.begin()
		c.eachVolume((*volume).takeBytes)
		await.Until(t, "a send is refused", func() bool { return c.send(64<<10) != nil })
		if overwritesInPlace := !strings.Contains(t.Name(), "btrfs"); overwritesInPlace {
			// A crash during a transfer of leadership can leave an entry to truncate, which stops a node with a full disk.
			c.awaitLastTransfer()
			c.kill()
			c.start()
		}
		c.kill()
		c.eachVolume(removeForeignFiles)
		c.start()
		c.store(10, 100)
		c.rebootAndAudit()
	})
}

// awaitLastTransfer waits until one leader has seen every disk full for longer than a transfer of leadership may take.
func (c *cluster) awaitLastTransfer() {
	const longerThanATransfer = 3 * time.Second
	var term uint64
	since := time.Now()
	await.UntilState(c.t, "the leader stays, and all disks are full", func() (bool, string) {
		status, err := c.api.Cluster(c.t.Context())
		sameLeader := err == nil && status.SeenBy == status.Leader && status.Term == term
		hasSpace := slices.ContainsFunc(status.Nodes, func(n client.Node) bool { return !n.DiskFull })
		if !sameLeader || hasSpace {
			term = status.Term
			since = time.Now()
		}
		return time.Since(since) > longerThanATransfer, fmt.Sprintf("%+v %v", status, err)
	})
}

func removeForeignFiles(v *volume) {
	for _, path := range v.files("foreign*") {
		must(v.t, os.Remove(path))
	}
}

func TestAVolumeWithoutInodesIsFull(t *testing.T) {
	c := newCluster(t, server(t), "ext4", 1, "-N", "200")
	c.begin()
	await.Until(t, "the status names the inodes", func() bool {
		c.eachVolume((*volume).takeInodes)
		status, err := c.api.Cluster(t.Context())
		return err == nil && status.Nodes[0].DiskFull && strings.Contains(fmt.Sprint(status.Warnings), "inodes")
	})
	c.kill()
	c.start()
	c.eachVolume(removeForeignFiles)
	c.store(10, 100)
	c.rebootAndAudit()
}

func TestALateMount(t *testing.T) {
	onEachDisk(t, server(t), func(t *testing.T, c *cluster) {
		c.begin()
		c.kill()
		c.eachVolume((*volume).unmount)
		c.start()
		_, err := c.api.CreateQueue(t.Context(), "mails", client.Settings{})
		must(t, err)
		c.eachVolume((*volume).mount)
		await.Until(t, "all nodes stop", func() bool { return !slices.ContainsFunc(c.nodes, (*parts.Node).Running) })
		c.rebootAndAudit()
	})
}

func TestUnreadableBlocksAreRepaired(t *testing.T) {
	c := newCluster(t, server(t), "btrfs", 1)
	n, v := c.nodes[0], c.volumes[0]
	c.begin("--memory", "200MiB", "--scrub-rate", "1GiB")
	c.store(28, 1<<20)
	await.Until(t, "payloads are in a file", func() bool { return metric(n, `payload_bytes{place="disk"}`) > 0 })
	v.spoil(v.files("backlog/*")[0], 2<<20)
	v.spoil(v.files("log/*.wal")[0], 20<<20)
	await.Until(t, "both repairs are counted", func() bool {
		return metric(n, "files_repaired_total") > 0 && metric(n, "payloads_repaired_total") > 0
	})
	c.rebootAndAudit()
}

func TestTheLogTakesTheSpaceOfItsMetric(t *testing.T) {
	binary := server(t)
	for kind := range fileSystems {
		t.Run(kind, func(t *testing.T) {
			c := newCluster(t, binary, kind, 1)
			c.begin()
			c.store(34, 1<<20)
			await.Until(t, "the metric has two files", func() bool { return metric(c.nodes[0], "log_bytes") > 64<<20 })
			var taken int64
			for _, path := range c.volumes[0].files("log/*") {
				var s syscall.Stat_t
				must(t, syscall.Stat(path, &s))
				taken += s.Blocks * 512
			}
			if said := metric(c.nodes[0], "log_bytes"); float64(taken) > 1.05*said {
				t.Errorf("the log takes %d bytes, but its metric says %.0f", taken, said)
			}
		})
	}
}
