package report

import (
	"encoding/json"
	stdhtml "html"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// measure is a script that reports how each frame of its page is laid out.
const measure = `<pre id="result"></pre><script>
onload = () => {
	result.textContent = JSON.stringify([...document.querySelectorAll("iframe")].map(frame => {
		const page = frame.contentDocument, box = selector => page.querySelector(selector).getBoundingClientRect();
		const track = box(".track.latency");
		return {
			Width: frame.width,
			Overflow: page.documentElement.scrollWidth - page.documentElement.clientWidth,
			Injected: page.querySelectorAll("script, img").length,
			Background: getComputedStyle(page.body).backgroundColor,
			ChartWidth: track.width,
			Shade: (box(".overlay .shade").left - track.left) / track.width,
		};
	}));
	document.querySelectorAll("iframe").forEach(frame => frame.remove());
}</script>`

func TestLayoutInChromium(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "chromium")
	long := hostile()
	long.Name = strings.Repeat("a-very-long-name", 20)
	frames := ""
	for _, width := range []string{"390", "1280"} {
		for _, r := range []Run{election(), long} {
			frames += `<iframe width="` + width + `" srcdoc="` + stdhtml.EscapeString(html(t, r)) + `"></iframe>`
		}
	}
	dir := t.TempDir()
	page := filepath.Join(dir, "frames.html")
	require.NoError(t, os.WriteFile(page, []byte(frames+measure), 0o600))

	for scheme, background := range map[string]string{"0": "rgb(18, 22, 28)", "1": "rgb(255, 255, 255)"} {
		out, err := exec.CommandContext(t.Context(), "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--user-data-dir="+dir,
			"--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND",
			"--blink-settings=preferredColorScheme="+scheme, "--dump-dom", "file://"+page).Output()
		require.NoError(t, err)
		_, result, _ := strings.Cut(string(out), `<pre id="result">`)
		result, _, _ = strings.Cut(result, "</pre>")
		var layouts []struct {
			Width, Background  string
			Overflow, Injected int
			ChartWidth, Shade  float64
		}
		require.NoError(t, json.Unmarshal([]byte(result), &layouts), string(out))
		require.Len(t, layouts, 4)
		for _, l := range layouts {
			require.Zero(t, l.Overflow, "the page scrolls sideways at %s px", l.Width)
			require.Zero(t, l.Injected)
			require.Equal(t, background, l.Background)
			require.Greater(t, l.ChartWidth, 300.0)
			require.InDelta(t, 0.4, l.Shade, 0.01, "the fault at 4 s of 10 lines up with the charts at %s px", l.Width)
		}
	}
}
