//go:build browser

package console

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// browser is a browser tab that fails the test if the page reports an error.
type browser struct {
	t       *testing.T
	ctx     context.Context
	console string // the URL of the console
	clicks  int    // the number of clicks so far
}

// stepTimeout is the timeout of one step of a test.
const stepTimeout = time.Minute

// openBrowser opens a tab with its own storage and cache.
func openBrowser(t *testing.T, console string) *browser {
	t.Helper()
	ctx, end := chromedp.NewContext(chromium(t), chromedp.WithNewBrowserContext())
	t.Cleanup(end)
	b := &browser{t: t, ctx: ctx, console: console}
	// Run the first action with ctx itself, because chromedp closes the tab when the context of the first
	// action ends.
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(sizes[0].width, sizes[0].height)); err != nil {
		t.Fatal(err)
	}
	told := chromedp.Console(ctx)
	go func() {
		for m, err := range told {
			// Ignore messages whose source is "network", because they only report error responses from the server. Any
			// other error or warning is a bug in the page.
			if err == nil && m.Source != "network" && (m.IsException() || m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleWarning) {
				t.Errorf("the browser complains: %s", m.Text)
			}
		}
	}()
	return b
}

// do runs a browser action and returns its result.
func do[T any](b *browser, what string, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	if err != nil {
		b.t.Fatalf("%s: %v; the page says:\n%s", what, err, b.text())
	}
	return value
}

func (b *browser) text() string {
	text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	return text
}

// see waits until the page shows the text.
func (b *browser) see(text string) {
	b.t.Helper()
	b.await(text, `document.body.innerText.includes(`+strconv.Quote(text)+`)`)
}

// count waits until the tab for the given message state shows the count n.
func (b *browser) count(state, n string) {
	b.t.Helper()
	b.await(state+" "+n, `[...document.querySelectorAll('.states a')].some(tab => tab.textContent === '`+state+" "+n+`')`)
}

// shows waits until the element that selector selects has text that matches the regular expression
// pattern.
func (b *browser) shows(selector, pattern string) {
	b.t.Helper()
	b.await(pattern+" in "+selector, fmt.Sprintf(`[...document.querySelectorAll(%q)].some(one => new RegExp(%q).test(one.innerText))`, selector, pattern))
}

// await waits until an expression is true.
func (b *browser) await(what, expression string) {
	b.t.Helper()
	for end := time.Now().Add(stepTimeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if do(b, "look for "+what, chromedp.Evaluate[bool](expression)) {
			return
		}
	}
	b.t.Fatalf("the page never has %s, but:\n%s", what, b.text())
}

// open navigates to a page of the console, and waits until the page shows the text.
func (b *browser) open(page, text string) {
	b.t.Helper()
	do(b, "open "+page, chromedp.Navigate(b.console+page))
	b.see(text)
}

// press clicks the button or link that begins with the text.
func (b *browser) press(text string) {
	b.t.Helper()
	b.click(`//*[self::button or self::a][not(@hidden) and not(@disabled) and starts-with(normalize-space(), "` + text + `")]`)
}

// click clicks the element that matches a CSS selector or an XPath.
func (b *browser) click(what string) {
	b.t.Helper()
	b.clicks++
	do(b, "click "+what, chromedp.Click(what, chromedp.NodeVisible))
}

// write types text into the named field, or into the focused element if field is empty.
func (b *browser) write(field, text string) {
	b.t.Helper()
	if field == "" {
		do(b, "type "+text, chromedp.KeyEvent(text))
		return
	}
	do(b, "type "+text, chromedp.SendKeys(chromedp.CSS(`[name="`+field+`"]`), text))
}

// tabTo presses Tab until the button or link with the text has the focus.
func (b *browser) tabTo(text string) {
	b.t.Helper()
	for range 50 {
		b.write("", kb.Tab)
		if do(b, "look at the focus", chromedp.Evaluate[string](`document.activeElement.textContent`)) == text {
			return
		}
	}
	b.t.Fatalf("the keyboard never comes to %s", text)
}

// replace replaces the content of a field by typing.
func (b *browser) replace(field, text string) {
	b.t.Helper()
	do(b, "select "+field, chromedp.Evaluate[any](`(field => { field.focus(); field.select(); })(document.querySelector('[name="`+field+`"]'))`))
	b.write("", text)
}

// pressIn clicks a button in the named table row.
func (b *browser) pressIn(row, text string) {
	b.t.Helper()
	b.click(`//tr[td[starts-with(normalize-space(), "` + row + `")]]//button[starts-with(normalize-space(), "` + text + `")]`)
}

// captureClipboard records the text that the page copies from now on.
func (b *browser) captureClipboard() {
	b.t.Helper()
	do(b, "listen", chromedp.Evaluate[bool](`addEventListener('copy', event => { window.copied = event.clipboardData.getData('text/plain'); }), true`))
}

func (b *browser) copied() string {
	b.t.Helper()
	return do(b, "look at what was copied", chromedp.Evaluate[string](`window.copied`))
}

type size struct {
	name          string
	width, height int64
	minHeight     int // the minimum height of a control, in pixels
}

// sizes lists a laptop's and a phone's viewport. The phone's is taller than a real screen, so that
// screenshots show more of the page.
var sizes = []size{{"wide", 1280, 720, 24}, {"narrow", 360, 1400, 44}}

// small is a script that finds the visible controls that are less than a given number of pixels
// high.
const small = `[...document.querySelectorAll('button, .button, select, textarea, input, nav a')].map(one => /checkbox|radio/.test(one.type) ? one.closest('label') : one)
	.filter(one => one.checkVisibility() && one.getBoundingClientRect().height < %d).map(one => one.outerHTML.slice(0, 200)).join('\n')`

// protruding is a script that finds the elements that reach the right edge of the page. If the page is too
// wide, these elements are the likely cause.
const protruding = `[...document.querySelectorAll('body *')].filter(one => Math.abs(one.getBoundingClientRect().right - document.documentElement.scrollWidth) < 1)
	.map(one => one.outerHTML.slice(0, 200)).join('\n')`

// screenshot fails the test if the page overflows the viewport or a control is too small. With
// -artifacts, it also saves pictures of the page.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	for _, size := range sizes {
		do(b, "resize", chromedp.EmulateViewport(size.width, size.height))
		if over := do(b, "measure", chromedp.Evaluate[int](`document.documentElement.scrollWidth - innerWidth`)); over > 0 {
			b.t.Errorf("%s is %d pixels too wide for %d:\n%s", name, over, size.width, do(b, "measure", chromedp.Evaluate[string](protruding)))
		}
		if found := do(b, "measure", chromedp.Evaluate[string](fmt.Sprintf(small, size.minHeight))); found != "" {
			b.t.Errorf("%s has what is lower than %d pixels on a %s screen:\n%s", name, size.minHeight, size.name, found)
		}
		if flag.Lookup("test.artifacts").Value.String() != "true" {
			continue
		}
		for _, colours := range []string{"light", "dark"} {
			media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}}}
			if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
				b.t.Fatal(err)
			}
			picture := do(b, "shoot "+name, chromedp.CaptureScreenshot())
			path := filepath.Join(b.t.ArtifactDir(), strings.Join([]string{name, size.name, colours}, "-")+".png")
			if err := os.WriteFile(path, picture, 0o644); err != nil {
				b.t.Fatal(err)
			}
		}
	}
	do(b, "resize", chromedp.EmulateViewport(sizes[0].width, sizes[0].height))
}
