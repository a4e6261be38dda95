package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"image"
	"image/png"
	"io"
	"math"
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/node/store"

	"github.com/chromedp/chromedp"
)

// consolePicture takes a screenshot of the overview page after shops have run for weeks of virtual
// time.
func consolePicture(t *testing.T) []byte {
	var pages map[string][]byte
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, 1)
		defer l.end()
		fault := faultOf(func() {
			l.runShops()
			pages = l.consolePages("/", "/nodes/shop-2", "/style.css", "/icon.svg")
		})
		if fault != nil {
			t.Fatal(fault.text)
		}
	})
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if kind := mime.TypeByExtension(path.Ext(r.URL.Path)); kind != "" {
			w.Header().Set("Content-Type", kind)
		}
		_, _ = w.Write(pages[r.URL.Path])
	}))
	defer site.Close()
	b := openTab(t)
	b.do(chromedp.Navigate(site.URL + "/nodes/shop-2"))
	b.read("weeks-node", "shop-2", "no import has succeeded since")
	b.do(chromedp.Navigate(site.URL))
	b.read("weeks-overview", "Overview", "AUC has fallen", "AUC on new rows")
	b.shape(look{scheme: "light", width: 1000})
	height := loaded[int](b,
		`Math.ceil(document.querySelector(".concerns").getBoundingClientRect().bottom) + 24`)
	page, err := png.Decode(bytes.NewReader(get(b, chromedp.FullScreenshot(100))))
	if err != nil {
		t.Fatal(err)
	}
	return smallPNG(t, page, image.Rect(0, 0, page.Bounds().Dx(), height))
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
	l.write("job.yaml", "name: purchase\nschema: schema.yaml\nevery: 168h\nrounds: 8\n")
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

// consolePages fetches the given console paths as the operator.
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
	for _, path := range paths {
		reply, err := browser.Get("https://" + l.address + path)
		l.must(err)
		pages[path], err = io.ReadAll(reply.Body)
		l.must(err)
		l.must(reply.Body.Close())
	}
	return pages
}
