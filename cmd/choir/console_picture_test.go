package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"html"
	"image"
	"image/png"
	"io"
	"math"
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/node/store"

	"github.com/chromedp/chromedp"
)

// consoleTour holds the console's pages, by path, after shops have run for weeks of virtual time.
// `plain` is from before the shops began to use masks.
type consoleTour struct{ plain, masked map[string][]byte }

func (c *consoleTour) record(t *testing.T) {
	if c.masked != nil {
		return
	}
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, 1)
		defer l.end()
		fault := faultOf(func() {
			l.runShops()
			c.plain = l.consolePages("/", "/nodes/shop-2")
			l.maskShops()
			c.masked = l.consolePages("/", "/jobs/offers", "/officer/shop-1", "/missing")
		})
		if fault != nil {
			t.Fatal(fault.text)
		}
	})
}

// overviewPicture also checks every page at the widths of a desktop and a phone.
func (c *consoleTour) overviewPicture(t *testing.T) []byte {
	c.record(t)
	for stage, pages := range map[string]map[string][]byte{"plain": c.plain, "masked": c.masked} {
		b, site := openTab(t), servePages(t, pages)
		for target := range pages {
			if path.Ext(target) != "" {
				continue
			}
			b.do(chromedp.Navigate(site + target))
			for _, width := range []int64{1280, 390} {
				b.fit(stage+regexp.MustCompile(`\W`).ReplaceAllString(target, "-"),
					look{fmt.Sprint(width), "light", width})
			}
		}
	}
	if !bytes.Contains(c.plain["/nodes/shop-2"], []byte("no import has succeeded since")) {
		t.Error("the broken export is not on its node's page")
	}
	if !bytes.Contains(c.masked["/"], []byte(`<a href="/jobs/offers"><svg`)) {
		t.Error("the masked job has no trend")
	}
	return pagePicture(t, servePages(t, c.plain), ".concerns", "Overview", "AUC has fallen")
}

func (c *consoleTour) jobPicture(t *testing.T) []byte {
	c.record(t)
	return pagePicture(t, servePages(t, c.plain)+"/jobs/purchase", "table", "purchase")
}

// servePages serves recorded pages, and returns the server's address.
func servePages(t *testing.T, pages map[string][]byte) string {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if kind := mime.TypeByExtension(path.Ext(r.URL.Path)); kind != "" {
			w.Header().Set("Content-Type", kind)
		}
		_, _ = w.Write(pages[r.URL.RequestURI()])
	}))
	t.Cleanup(site.Close)
	return site.URL
}

// pagePicture takes a screenshot of a page, down to the first element that matches a selector.
func pagePicture(t *testing.T, url, selector, heading string, texts ...string) []byte {
	b := openTab(t)
	b.do(chromedp.Navigate(url))
	b.read("manual-"+heading, heading, texts...)
	b.shape(look{scheme: "light", width: 1100})
	height := loaded[int](b,
		`Math.ceil(document.querySelector("`+selector+`").getBoundingClientRect().bottom) + 10`)
	page, err := png.Decode(bytes.NewReader(get(b, chromedp.FullScreenshot(100))))
	if err != nil {
		t.Fatal(err)
	}
	return smallPNG(t, page, image.Rect(0, 0, page.Bounds().Dx(), height))
}

// maskShops adds a masked job with several runs, and gives the officer a regrouping, an open
// erasure and a job to approve.
func (l *life) maskShops() {
	l.write("offers.yaml", "name: offers\nschema: schema.yaml\nevery: 10m\nrounds: 8\n"+
		"purpose: Rank offers\nprivacy: {updates: masked}\n")
	l.choir("job submit ./offers.yaml")
	for i := range 3 {
		time.Sleep(11 * time.Minute)
		for _, s := range l.shops {
			_, err := s.node.Store().Import(l.t.Context(), strings.NewReader(l.visits(true)),
				store.Source{Name: fmt.Sprint("late-", i, ".csv")})
			l.must(err)
		}
	}
	l.choir("job regroup offers --yes")
	l.choir("cluster policy --officer required --context ./olga")
	l.choir("job approve purchase --context ./olga")
	l.choir("privacy erase --owner u7 --nodes shop-1,shop-2 --reason ticket-88 --context ./olga")
}

// runShops runs a weekly job on six shops that import rows every day. Near the end, customer
// behaviour changes and one shop's export breaks.
func (l *life) runShops() {
	const shops, days, changed, broken = 6, 42, 39, 37
	l.foundCluster()
	l.write("schema.yaml", "name: visits\nunit: visit\nlabel: purchase\ncolumns:\n"+
		"  - {name: price, kind: numeric, min: 0, max: 200}\n"+
		"  - {name: pages, kind: numeric, min: 0, max: 99}\n"+
		"  - {name: purchase, kind: boolean}\n")
	l.writeJobFile("name: purchase\nschema: schema.yaml\nevery: 168h\nrounds: 8\n")
	for i := range shops {
		s := &lifeShop{name: fmt.Sprint("shop-", i+1)}
		l.write(s.name+".yaml", "name: %[1]s\ndir: %[1]s\n", s.name)
		l.shops = append(l.shops, s)
		l.switchOn(s)
		s.stop()
		l.choir("data schema --config ./%s.yaml ./schema.yaml", s.name)
	}
	for day := range days {
		// machines are off at night, because simulating idle time is slower than running rounds
		if day > 0 {
			for _, s := range l.shops {
				s.stop()
			}
			l.stopCoordinator()
			time.Sleep(aDay - 2*time.Minute)
			l.startCoordinator(nil)
		}
		for i, s := range l.shops {
			l.switchOn(s)
			export, breaks := l.visits(day >= changed), i == 1 && day >= broken
			if breaks {
				export = strings.Replace(export, "purchase", "bought", 1)
			}
			_, err := s.node.Store().Import(l.t.Context(), strings.NewReader(export),
				store.Source{Name: fmt.Sprint(day, ".csv")})
			if !breaks {
				l.must(err)
			}
		}
		if day == 0 {
			l.choir("job submit ./job.yaml")
		}
		time.Sleep(2 * time.Minute)
	}
}

// visits returns one day's export of a shop. If changed is true, expensive items sell better.
func (l *life) visits(changed bool) string {
	var file strings.Builder
	file.WriteString("price,pages,purchase\n")
	for range 300 {
		price, pages, taste := l.rng.NormFloat64(), l.rng.NormFloat64(), -1.
		if changed {
			taste = .3
		}
		chance := 1 / (1 + math.Exp(1-taste*price-1.2*pages))
		fmt.Fprintf(&file, "%.2f,%.0f,%t\n", 50+10*price, 20+4*pages, l.rng.Float64() < chance)
	}
	return file.String()
}

// consolePages fetches the given console paths as the operator. It follows their links until it
// has one page of every kind.
func (l *life) consolePages(paths ...string) map[string][]byte {
	f, err := client.Open(l.path("ops"))
	l.must(err)
	l.must(f.LoadCredential())
	browser := http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := l.network.Dialer("people")(ctx, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(conn, f.TLS("http/1.1")), nil
		}}}
	pages := map[string][]byte{}
	links, kinds := regexp.MustCompile(`href="(/[^"#]*)`), map[string]bool{}
	values := regexp.MustCompile(`^(/\w+/)[^/?]+|=[^&]*|\d+`)
	for i := 0; i < len(paths); i++ {
		path := paths[i]
		reply, err := browser.Get("https://" + l.address + path)
		l.must(err)
		pages[path], err = io.ReadAll(reply.Body)
		l.must(err)
		l.must(reply.Body.Close())
		if reply.StatusCode != http.StatusOK && path != "/missing" {
			l.t.Errorf("%s: %s", path, reply.Status)
		}
		for _, match := range links.FindAllSubmatch(pages[path], -1) {
			link := html.UnescapeString(string(match[1]))
			kind := values.ReplaceAllString(link, "$1")
			if !kinds[kind] && !strings.Contains(link, "follow=") {
				kinds[kind], paths = true, append(paths, link)
			}
		}
	}
	return pages
}
