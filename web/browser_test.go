package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/model/predict"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"
)

const phoneWidth = 360

// phone is a Chromium tab that shows examples/web.
type phone struct {
	testing.TB
	ctx    context.Context
	server *httptest.Server
}

// openShop opens the page and returns when the page reports that it is cached for offline use.
func openShop(t testing.TB) *phone {
	t.Helper()
	server := httptest.NewServer(http.FileServer(http.Dir(install(t))))
	t.Cleanup(server.Close)
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox, chromedp.DisableGPU, chromedp.Flag("disable-dev-shm-usage", true))
	if path, err := exec.LookPath("chromium"); err == nil {
		options = append(options, chromedp.ExecPath(path))
	}
	ctx, cancelTime := context.WithTimeout(context.Background(), 3*time.Minute)
	ctx, cancelBrowser := chromedp.NewExecAllocator(ctx, options...)
	ctx, cancelTab := chromedp.NewContext(ctx)
	t.Cleanup(func() { cancelTab(); cancelBrowser(); cancelTime() })
	p := &phone{t, ctx, server}
	p.do(chromedp.EmulateViewport(phoneWidth, 740))
	p.visit()
	return p
}

func (p *phone) do(steps ...chromedp.Action[chromedp.Void]) {
	p.Helper()
	check(p, chromedp.Do(p.ctx, steps...))
}

func (p *phone) visit() {
	p.Helper()
	p.do(chromedp.Navigate(p.server.URL), chromedp.WaitVisible(chromedp.Search(
		`//p[@id="status"][contains(., "works offline") or contains(., "could not")]`)))
	if status := p.texts("#status")[0]; !strings.HasPrefix(status, "Ready") {
		p.Fatal(status)
	}
}

// evaluate returns the value of an expression as JSON. The expression may use await.
func (p *phone) evaluate(expression string) []byte {
	p.Helper()
	text, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](
		"(async () => JSON.stringify("+expression+"))()", chromedp.EvalAwaitPromise))
	check(p, err)
	return []byte(text)
}

// texts returns the text of each element that a selector finds.
func (p *phone) texts(selector string) (texts []string) {
	p.Helper()
	check(p, json.Unmarshal(p.evaluate(
		fmt.Sprintf("[...document.querySelectorAll(%q)].map(e => e.textContent)", selector)), &texts))
	return texts
}

// ask calls a function of testdata/ask.mjs.
func (p *phone) ask(function string, all []example) []byte {
	p.Helper()
	return p.evaluate(fmt.Sprintf(`await (await import("/ask.mjs")).%s(%s)`, function,
		must(json.Marshal(all))))
}

func TestAnswersInChromium(t *testing.T) {
	tier.Web.Require(t)
	p := openShop(t)
	all := withOptions(examples())
	compare(t, all, p.ask("answers", all))
}

// The page loads, recommends and predicts after its server and the browser's HTTP cache are gone.
func TestShopWorksOffline(t *testing.T) {
	tier.Web.Require(t)
	p := openShop(t)
	p.server.Close()
	p.do(chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, network.ClearBrowserCache, cdp.Empty{})
		return err
	}), chromedp.Navigate("about:blank"))
	p.visit()

	first := p.texts("#offers span")
	p.do(chromedp.SendKeys(chromedp.ID("search"), "green regency teacup"),
		chromedp.Click(chromedp.Search(`//ul[@id="found"]/li[1]/button`)))
	basket, offers := p.texts("#basket span"), p.texts("#offers span")
	if len(basket) != 1 || !strings.Contains(basket[0], "teacup") {
		t.Fatalf("the basket has %q", basket)
	}
	if want := offersAfter(basket[0]); !slices.Equal(offers, want) || slices.Equal(offers, first) {
		t.Errorf("offers %q, at first %q; want %q", offers, first, want)
	}
	for _, c := range []struct{ question, want string }{
		{"How old do I need to be?", "we will reply"},
		{"I was charged twice for the same transaction", "we will refund the second charge"},
	} {
		p.evaluate(`document.getElementById("question").value = ""`)
		p.do(chromedp.SendKeys(chromedp.ID("question"), c.question),
			chromedp.Click(chromedp.Search(`//form/button`)))
		if reply := p.texts("#reply")[0]; !strings.Contains(reply, c.want) {
			t.Errorf("%s: %q, want %q", c.question, reply, c.want)
		}
	}
	if width := string(p.evaluate("document.documentElement.scrollWidth")); !alike(width, phoneWidth) {
		t.Errorf("the page is %s pixels wide", width)
	}
	if dir := os.Getenv("CHOIR_SCREENSHOTS"); dir != "" {
		picture := must(chromedp.Run(p.ctx, chromedp.FullScreenshot(100)))
		check(t, os.WriteFile(filepath.Join(dir, "shop-360.png"), picture, 0o644))
	}
}

// offersAfter returns the names of the four gifts that model/predict recommends after the given
// gift.
func offersAfter(gift string) (offers []string) {
	read := func(name string) []byte { return must(os.ReadFile(filepath.Join(tier.Setting("MODELS"), name))) }
	names := strings.Split(string(read("recommend-items.txt")), "\n")
	basket := []string{fmt.Sprint(slices.Index(names, gift) + 1)}
	prediction := must(must(predict.Load(read("recommend-float32.safetensors"))).Predict(
		map[string]any{"history": basket[0]},
		predict.Options{Items: 4, Filter: &predict.Filter{Exclude: basket}}))
	for _, item := range prediction.Outputs[0].Texts {
		offers = append(offers, names[must(strconv.Atoi(item))-1])
	}
	return offers
}

// BenchmarkChromium times predictions in the page, from JavaScript input values to the result.
func BenchmarkChromium(b *testing.B) {
	p := openShop(b)
	for _, e := range examples() {
		b.Run(strings.TrimSuffix(filepath.Base(e.File), ".safetensors"), func(b *testing.B) {
			var took struct{ Load, Median, Predictions float64 }
			before := p.threadTime()
			for b.Loop() {
				check(b, json.Unmarshal(p.ask("times", []example{e}), &took))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took.Load, "ms/load")
			b.ReportMetric(took.Median*1000, "µs/prediction")
			b.ReportMetric((p.threadTime()-before)*1e6/took.Predictions/float64(b.N), "CPU-µs/prediction")
		})
	}
}

// threadTime returns the CPU time of the page's thread, in seconds. Other programs affect it less
// than they affect wall time.
func (p *phone) threadTime() (seconds float64) {
	p.do(chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		must(cdp.Call(ctx, target, performance.Enable, performance.EnableParams{}))
		for _, m := range must(cdp.Call(ctx, target, performance.GetMetrics, cdp.Empty{})).Metrics {
			if m.Name == "ThreadTime" {
				seconds = m.Value
				return nil
			}
		}
		return errors.New("no metric ThreadTime")
	}))
	return seconds
}
