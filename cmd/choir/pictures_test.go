package main

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"

	"github.com/chromedp/chromedp"
)

// TestPictures checks that the manual's pictures can be made. To replace those in docs/pictures:
//
//	CHOIR_TIER=full CHOIR_TEST_REWRITE=1 go test ./cmd/choir -run TestPictures
func TestPictures(t *testing.T) {
	tier.Soak.Require(t)
	dir := t.TempDir()
	if tier.Rewrite() {
		dir = filepath.Join("..", "..", "docs", "pictures")
	}
	var console consoleTour
	for name, picture := range map[string]func(*testing.T) []byte{
		"console.png": console.overviewPicture, "console-job.png": console.jobPicture,
		"curves.svg": curvesPicture, "round.svg": roundPicture,
		"storefront.png": storefrontPicture, "try.png": tryPicture,
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, picture(t), 0o644); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// smallPNG encodes a part of a picture with its 256 most frequent colours.
func smallPNG(t *testing.T, picture image.Image, part image.Rectangle) []byte {
	pixels := map[color.Color]int{}
	for y := range part.Dy() {
		for x := range part.Dx() {
			pixels[picture.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(pixels),
		func(a, b color.Color) int { return cmp.Compare(pixels[b], pixels[a]) })
	small := image.NewPaletted(part, colours[:min(len(colours), 256)])
	draw.Draw(small, part, picture, image.Point{}, draw.Src)
	var file bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&file, small); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// tryPicture takes a screenshot of the top of the quickstart's page.
func tryPicture(t *testing.T) []byte {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, args := range [][]string{
		{"data", "generate", "orders", "--to", dir},
		{"try", in("north.csv"), in("south.csv"), in("west.csv"), "--label", "returned", "--open",
			in("open-orders.csv"), "--out", in("chain")},
	} {
		if _, errs, code := choir(t, args...); code != exitOK {
			t.Fatalf("choir %v: exit %d\n%s", args, code, errs)
		}
	}
	b := openTab(t)
	b.do(chromedp.Navigate("file://" + in("chain/report.html")))
	b.shape(look{scheme: "light", width: 900})
	height := loaded[int](b,
		`Math.floor(document.querySelectorAll("h2")[2].getBoundingClientRect().top) - 8`)
	page, err := png.Decode(bytes.NewReader(get(b, chromedp.FullScreenshot(100))))
	if err != nil {
		t.Fatal(err)
	}
	return smallPNG(t, page, image.Rect(0, 0, page.Bounds().Dx(), height))
}

// curvesPicture runs a sweep, and returns the chart of its report.
func curvesPicture(t *testing.T) []byte {
	dir := t.TempDir()
	file, out := filepath.Join(dir, "synthetic.yaml"), filepath.Join(dir, "out")
	if err := os.WriteFile(file, []byte(`data: {name: blobs}
partition: {kind: shards, nodes: 50}
cohort: {nodes: 10}
architecture: {name: mlp, hidden: [32]}
local: {epochs: 2}
rounds: 40
`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"simulate", "sweep", file, "--grid", "strategy.name=fedavg,fedadam,scaffold", "--seeds", "0-2",
			"--out", out},
		{"simulate", "report", out},
	} {
		if _, errs, code := choir(t, args...); code != exitOK {
			t.Fatalf("choir %v: exit %d\n%s", args, code, errs)
		}
	}
	chart, err := os.ReadFile(filepath.Join(out, "synthetic-accuracy.svg"))
	if err != nil {
		t.Fatal(err)
	}
	return chart
}

// The participants of a round, each given as the x coordinate of its lifeline in the diagram.
const (
	nodeLine     = 90
	followerLine = 380
	leaderLine   = 670
)

// roundMessages are the steps of "A round" in docs/explanation/architecture.md, for a node that
// polls a follower. A message from a participant to itself represents local work.
var roundMessages = []struct {
	from, to int
	text     string
	logged   bool // true for an entry of the Raft log
}{
	{leaderLine, leaderLine, "1 plan: wait for nodes", false},
	{leaderLine, followerLine, "2 open: OpenRound", true},
	{followerLine, nodeLine, "3 invite: task and model, on a poll", false},
	{nodeLine, nodeLine, "train, quantise, sign", false},
	{nodeLine, followerLine, "4 collect: encrypted update", false},
	{followerLine, followerLine, "verify, sum, store on a majority", false},
	{followerLine, leaderLine, "AcceptBatch: the update counts", true},
	{followerLine, nodeLine, "signed receipt", false},
	{leaderLine, followerLine, "5 cut: CutRound", true},
	{leaderLine, followerLine, "6 combine: add batches, Charge", true},
	{leaderLine, followerLine, "7 store: next model, on a majority", false},
	{leaderLine, followerLine, "8 close: CloseRound", true},
}

// roundPicture draws roundMessages as a sequence diagram.
func roundPicture(*testing.T) []byte {
	const top, step, ink, blue = 78, 34, "#1c2024", "#1a5fb4"
	bottom := top + step*len(roundMessages) - step/2
	var svg strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	label := func(x, y int, colour, text string) {
		add(`<text x="%d" y="%d" fill="%s">%s</text>`, x, y, colour, html.EscapeString(text))
	}
	box := func(x, y int, fill, text string) {
		half := 7*len(text)/2 + 8
		add(`<rect x="%d" y="%d" width="%d" height="24" rx="4" fill="%s" stroke="#9aa3ab"/>`,
			x-half, y-16, 2*half, fill)
		label(x, y, ink, text)
	}

	add(`<svg xmlns="http://www.w3.org/2000/svg" width="780" viewBox="0 0 780 %d" `+
		`font-family="system-ui,sans-serif" font-size="13" text-anchor="middle">`, bottom+34)
	add(`<title>The messages of one round</title><rect width="100%%" height="100%%" fill="#fff"/>`)
	for _, party := range []struct {
		x    int
		name string
	}{{nodeLine, "node"}, {followerLine, "any coordinator"}, {leaderLine, "leader"}} {
		add(`<path d="M%d 36V%d" stroke="#9aa3ab" stroke-dasharray="4 4"/>`, party.x, bottom)
		box(party.x, 30, "#dde7f5", party.name)
	}
	for i, m := range roundMessages {
		y, colour, width := top+step*i, ink, 1
		if m.logged {
			colour, width = blue, 2
		}
		if m.from == m.to {
			box(m.from, y-4, "#f4f5f6", m.text)
			continue
		}
		back := 9 * cmp.Compare(m.from, m.to) // from the arrow's tip to its base
		add(`<path d="M%d %dH%d" stroke="%s" stroke-width="%d"/>`, m.from, y, m.to+back, colour, width)
		add(`<path d="M%d %dl%d -4v8z" fill="%s"/>`, m.to, y, back, colour)
		label((m.from+m.to)/2, y-7, colour, m.text)
	}
	label(followerLine, bottom+22, blue, "Blue steps are committed to the raft log.")
	add(`</svg>`)
	return []byte(svg.String())
}
