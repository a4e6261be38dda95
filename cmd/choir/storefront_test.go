package main

import (
	"bufio"
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

// storefront is a tab that shows examples/shop/storefront.
type storefront struct {
	*tab
	temp      string // the program's directory for temporary files
	interrupt func()

	mu   sync.Mutex   // guards sent
	sent bytes.Buffer // all headers and bodies that the browser received
}

// openStorefront starts the example, and opens it through a proxy that records its responses.
func openStorefront(t *testing.T) *storefront {
	const example = "choir.example/examples/shop/storefront"
	program.TrackSources(t, example)
	binary := filepath.Join(t.TempDir(), "storefront")
	if out, err := exec.Command("go", "build", "-o", binary, example).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	s := &storefront{temp: t.TempDir()}
	shop := exec.Command(binary, "-listen", "127.0.0.1:0", "-choir", "choir") // see TestMain
	shop.Env, shop.Stderr = append(os.Environ(), "TMPDIR="+s.temp), t.Output()
	out, _ := shop.StdoutPipe() // if this fails, so does Start
	if err := shop.Start(); err != nil {
		t.Fatal(err)
	}
	s.interrupt = sync.OnceFunc(func() {
		_ = shop.Process.Signal(os.Interrupt)
		if err := shop.Wait(); err != nil {
			t.Errorf("storefront: %v", err)
		}
	})
	t.Cleanup(s.interrupt)
	line, _ := bufio.NewReader(out).ReadString('\n')
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(line)
	if address == "" {
		t.Fatalf("storefront prints %q", line)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", address },
		ModifyResponse: func(r *http.Response) error {
			dump, err := httputil.DumpResponse(r, true)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sent.Write(dump)
			return err
		}})
	t.Cleanup(proxy.Close)
	s.tab = openTab(t)
	s.shape(looks[0])
	s.do(chromedp.Navigate(proxy.URL))
	return s
}

// click clicks an element, and waits for a page with a different heading or cart.
func (s *storefront) click(xpath, heading string, inCart int) {
	s.Helper()
	s.do(chromedp.Click(chromedp.Search(xpath)), chromedp.WaitVisible(chromedp.Search(
		fmt.Sprintf(`//body[.//h1[.=%q]][.//a[@class="cart"]/b[.=%d]]/footer`, heading, inCart))))
}

func (s *storefront) search(query string, inCart int) {
	s.Helper()
	s.do(chromedp.SendKeys(chromedp.Search(`//input[@name="q"]`), query))
	s.click(`//button[.="Search"]`, "Results for “"+query+"”", inCart)
}

func (s *storefront) open(name string, inCart int) {
	s.Helper()
	s.click(fmt.Sprintf(`(//main//a[span=%q])[1]`, name), name, inCart)
}

func (s *storefront) texts(selector string) []string {
	s.Helper()
	return loaded[[]string](s.tab,
		fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent)`, selector))
}

func TestStorefrontInChromium(t *testing.T) {
	tier.Programs.Require(t)
	s := openStorefront(t)
	var previous []string
	see := func(page, want string) {
		t.Helper()
		shown := s.texts("#picks span, #results span")
		if len(shown) == 0 || slices.Equal(shown, previous) ||
			want != "" && !slices.Contains(shown, want) {
			t.Errorf("%s shows %q after %q; want a change, and %q", page, shown, previous, want)
		}
		previous = shown
		s.fit("storefront-"+page, looks[2])
		s.fit("storefront-"+page, looks[0])
	}
	see("home", "")
	s.open("Stoneware mug", 0)
	see("mug", "Stoneware dripper")
	s.open("Stoneware dripper", 0)
	see("dripper", "Gooseneck kettle")
	s.search("台灯", 0)
	see("words", "Desk lamp")
	s.open("Desk lamp", 0)
	s.click(`//button[@name="add"]`, "Your cart", 1)
	see("cart", "Linen notebook")
	s.search("linen", 1)
	see("names", "Linen robe")
	s.open("Linen robe", 1)
	s.click(`//button[@name="add"]`, "Your cart", 2)
	s.click(`//button[@aria-label="Remove Linen robe"]`, "Your cart", 1)
	s.click(`//button[.="Check out"]`, "Thank you", 0)
	see("thanks", "")
	const events = "purchase remove cart view search cart view search"
	if got := strings.Join(s.texts("#events b"), " "); got != events {
		t.Errorf("the panel lists %q, want %q", got, events)
	}

	tokens, _ := filepath.Glob(filepath.Join(s.temp, "*", "nodes", "north", "http.token"))
	if len(tokens) != 1 {
		t.Fatalf("token files: %q", tokens)
	}
	token, err := os.ReadFile(tokens[0])
	if err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	sent := s.sent.String()
	s.mu.Unlock()
	if strings.Contains(sent, strings.TrimSpace(string(token))) ||
		!strings.Contains(sent, "Thank you") {
		t.Error("the browser received the node's token, or the proxy missed the pages")
	}
	if strings.Contains(sent, ">failed<") {
		t.Error("a request to the node failed")
	}
	if cookies := loaded[string](s.tab, "document.cookie"); cookies != "" {
		t.Errorf("scripts can read %q", cookies)
	}

	s.interrupt()
	if left, err := os.ReadDir(s.temp); err != nil || len(left) > 0 {
		t.Errorf("storefront left %v behind: %v", left, err)
	}
}

// storefrontPicture takes a screenshot of a product page in the middle of a visit. // needs a Chinese font, and looks best with Inter and Charis SIL.
func storefrontPicture(t *testing.T) []byte {
	s := openStorefront(t)
	s.search("咖啡", 0)
	s.open("Stoneware mug", 0)
	s.click(`//button[@name="add"]`, "Your cart", 1)
	s.search("stoneware", 1)
	s.open("Stoneware dripper", 1)
	s.open("Gooseneck kettle", 1)
	height := loaded[int](s.tab,
		`Math.floor(document.querySelector("footer").getBoundingClientRect().top)`)
	page, err := png.Decode(bytes.NewReader(get(s.tab, chromedp.FullScreenshot(100))))
	if err != nil {
		t.Fatal(err)
	}
	return smallPNG(t, page, image.Rect(0, 0, page.Bounds().Dx(), height))
}
