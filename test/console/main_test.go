//go:build browser

package console

import (
	"context"
	"log"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// sharedBinary is the path of the server binary. All tests share the binary, because linking it takes
// longer than most tests do.
var sharedBinary string

// sharedChromium is the context of the browser's process. All tests share the browser, because it is slow
// to start.
var sharedChromium context.Context

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "spoolraft-console")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	sharedBinary = filepath.Join(dir, "spoolraft")
	m.Run()
	if sharedChromium != nil {
		_ = chromedp.Cancel(sharedChromium) // The browser may have exited already.
	}
}

// binary returns the path of the server binary, and builds it on first use. It needs no lock, because the
// tests run one at a time.
func binary(t *testing.T) string {
	t.Helper()
	if _, err := os.Stat(sharedBinary); err != nil {
		must(t, os.Rename(parts.Build(t), sharedBinary))
	}
	return sharedBinary
}

// chromium returns the browser, and starts it on first use. The browser can reach only the loopback
// address.
func chromium(t *testing.T) context.Context {
	t.Helper()
	if sharedChromium == nil {
		ctx, _ := chromedp.NewContext(context.Background(), chromedp.WithAllocatorOptions(append(chromedp.DefaultExecAllocatorOptions[:],
			chromedp.ExecPath(testtool.Need(t, testtool.Chromium)), chromedp.Env(testtool.Unhidden()...), chromedp.NoSandbox, chromedp.DisableGPU,
			chromedp.Flag("disable-component-update", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...))
		must(t, chromedp.Do(ctx))
		sharedChromium = ctx
	}
	return sharedChromium
}
