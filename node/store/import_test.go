package store

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model/data"
	"choir.example/node/internal/nodetest"
)

// wantNothing checks that a store has the given number of imports, no unused blobs, and no keys
// other than the wrapping key and the spare key.
func wantNothing(t *testing.T, s *Store, imports int) {
	t.Helper()
	if err := s.db().CheckLeaks(); err != nil || len(s.List()) != imports {
		t.Errorf("%d imports, want %d; leaks: %v", len(s.List()), imports, err)
	}
}

func reopen(t *testing.T, s *Store) *Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return openTestStore(t, filepath.Dir(s.db().Path()))
}

func TestSameFileAgainIsLeftAlone(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	s.db().SetNow(func() time.Time { return at })
	// Identical rows within one file are kept.
	csv := nodetest.CSV(20) + nodetest.CSV(20)[len(nodetest.Header):]
	first, err := s.Import(t.Context(), strings.NewReader(csv), Source{Name: "a.csv", Part: Train})
	if err != nil || first.Added != 40 || first.Already {
		t.Fatalf("%+v, %v", first, err)
	}
	for name, r := range map[string]io.Reader{"a file": strings.NewReader(csv),
		"a pipe": io.MultiReader(strings.NewReader(csv))} {
		again, err := s.Import(t.Context(), r, Source{Name: "b.csv", Part: Held})
		if err != nil || again.Added != 0 || !again.Already || again.Import != first.Import {
			t.Errorf("%s: %+v, %v", name, again, err)
		}
		if text := again.String(); !strings.Contains(text,
			"already imported at 2026-03-04T05:06:07Z as a.csv") ||
			!strings.Contains(text, "0 rows added") {
			t.Errorf("%s: %s", name, text)
		}
	}
	wantCount(t, s, Train, 40)
	wantCount(t, s, Held, 0)
	wantNothing(t, s, 1)
	other, err := s.Import(t.Context(), strings.NewReader(csv+"\n"),
		Source{Name: "a.csv", Part: Train})
	if err != nil || other.Already || other.Unchanged != 40 { // other bytes make another file
		t.Errorf("%+v, %v", other, err)
	}
	sum := sha256.Sum256([]byte(csv))
	schema := s.Schema().Digest()
	want := Import{ID: first.Import.ID, File: "a.csv", Digest: hex.EncodeToString(sum[:]),
		Schema: hex.EncodeToString(schema[:]),
		Time:   at, Rows: 40, Train: 40, Shared: 40}
	s = reopen(t, s)
	if list := s.List(); len(list) != 2 || list[0] != want {
		t.Errorf("the list is %+v, want %+v first", list, want)
	}
}

// A row's split depends only on the file's digest and the row's number. The result is the same on
// every machine and close to the configured shares, and each row is in exactly one split.
func TestRowsAreDivided(t *testing.T) {
	const n = 5000
	var stores []*Store
	for range 2 {
		s := toyStore(t, t.TempDir(), 0)
		if _, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(n)),
			Source{Name: "a.csv", Shares: Shares{Train: 70, Validation: 20, Held: 10}}); err != nil {
			t.Fatal(err)
		}
		stores = append(stores, s)
	}
	total := 0
	for _, c := range []struct {
		part  Part
		share int
	}{{Train, 70}, {Validation, 20}, {Held, 10}} {
		a, err := stores[0].Rows(c.part)
		b, err2 := stores[1].Rows(c.part)
		if err != nil || err2 != nil || fmt.Sprint(a) != fmt.Sprint(b) {
			t.Errorf("%s: two stores differ (%v, %v)", c.part, err, err2)
		}
		if got := 100 * len(a) / n; got < c.share-2 || got > c.share+2 {
			t.Errorf("%s has %d%% of the rows, want %d%%", c.part, got, c.share)
		}
		wantCount(t, stores[0], c.part, len(a))
		total += len(a)
	}
	if total != n {
		t.Errorf("%d rows in all parts, want %d", total, n)
	}
	s := toyStore(t, t.TempDir(), 0)
	done, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(1000)), Source{Name: "a.csv"})
	if i := done.Import; err != nil || i.Train < 750 || i.Train > 850 || i.Held != 0 ||
		i.Train+i.Validation != 1000 {
		t.Errorf("by default: %+v, %v", i, err)
	}
}

func TestParseShares(t *testing.T) {
	if s, err := ParseShares("70/20/10"); err != nil || s != shares(70, 20, 10) {
		t.Errorf("%v, %v", s, err)
	}
	for _, text := range []string{"", "80", "80/20", "80/20/1", "120/-20/0", "80/20/0/0", "a/b/c",
		"80/20/0x"} {
		if s, err := ParseShares(text); err == nil || !strings.Contains(err.Error(), "expected") {
			t.Errorf("%q: %v, %v", text, s, err)
		}
	}
	s := toyStore(t, t.TempDir(), 0)
	_, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(1)),
		Source{Name: "a.csv", Shares: Shares{Train: 50, Validation: 20, Held: 10}})
	nodetest.WantError(t, err, "shares 50/20/10", "add up to 100")
}

func TestImportReadsWhatPeopleHave(t *testing.T) {
	var zipped bytes.Buffer
	zw := gzip.NewWriter(&zipped)
	_, _ = zw.Write([]byte(nodetest.CSV(7)))
	if err := zw.Close(); err != nil {
		t.Fatal(err)
	}
	bad := nodetest.CSV(5) + "x,1,red,1,1\n1,1,red\n" + nodetest.CSV(3)[len(nodetest.Header):]
	for name, c := range map[string]struct {
		body    string
		csv     readers.CSV
		rows    int
		skipped int
	}{
		"gzip":       {zipped.String(), readers.CSV{}, 7, 0},
		"semicolons": {strings.ReplaceAll(nodetest.CSV(7), ",", ";"), readers.CSV{}, 7, 0},
		"decimal comma": {strings.ReplaceAll(strings.ReplaceAll(nodetest.CSV(7), ",", ";"), ".",
			","),
			readers.CSV{DecimalComma: true}, 7, 0},
		"bad rows": {bad, readers.CSV{SkipBad: 2}, 8, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := toyStore(t, t.TempDir(), 0)
			done, err := s.Import(t.Context(), strings.NewReader(c.body),
				Source{Name: "a.csv", CSV: c.csv})
			if err != nil || done.Added != c.rows || done.Skipped.Rows != c.skipped ||
				s.List()[0].Skipped != c.skipped {
				t.Errorf("%+v, %v", done, err)
			}
			if c.skipped > 0 && !strings.HasPrefix(done.Skipped.First[0], "a.csv:7: column age") {
				t.Errorf("skipped: %q", done.Skipped.First)
			}
		})
	}
	s := toyStore(t, t.TempDir(), 0)
	_, err := s.Import(t.Context(), strings.NewReader(bad),
		Source{Name: "a.csv", CSV: readers.CSV{SkipBad: 1}})
	nodetest.WantError(t, err, "a.csv:8", "more than 1 row is bad")
	wantNothing(t, s, 0)
}

func TestImportIDX(t *testing.T) {
	schema, err := readers.PixelSchema("digits", 4, "seven")
	if err != nil {
		t.Fatal(err)
	}
	s := openTestStore(t, t.TempDir())
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	images := "\x00\x00\x08\x03\x00\x00\x00\x02\x00\x00\x00\x02\x00\x00\x00\x02" +
		"\x00\x01\x02\x03\xff\xfe\xfd\xfc"
	labels := "\x00\x00\x08\x01\x00\x00\x00\x02\x07\x03"
	src := Source{Name: "train-images", Part: Train, Positive: 7}
	for _, want := range []int{2, 0} {
		done, err := s.ImportIDX(t.Context(), strings.NewReader(images), strings.NewReader(labels),
			src)
		if err != nil || done.Added != want || done.Already != (want == 0) {
			t.Errorf("%+v, %v", done, err)
		}
	}
	rows, err := s.Rows(Train)
	if got, want := fmt.Sprint(rows, err), "[[0 1 2 3 1] [255 254 253 252 0]] <nil>"; got != want {
		t.Errorf("rows are %s, want %s", got, want)
	}
	_, err = s.ImportIDX(t.Context(), strings.NewReader(images[:18]), strings.NewReader(labels),
		src)
	nodetest.WantError(t, err, "train-images", "images", "is truncated at image 1 of 2")
	wantNothing(t, s, 1)
}

// sessionsReader generates a CSV file while it is read.
type sessionsReader struct {
	line []byte
	left int64
	rest []byte
}

func (r *sessionsReader) Read(b []byte) (int, error) {
	if r.left <= 0 && len(r.rest) == 0 {
		return 0, io.EOF
	}
	n := 0
	for n < len(b) && (r.left > 0 || len(r.rest) > 0) {
		if len(r.rest) == 0 {
			r.rest = r.line
			r.left -= int64(len(r.line))
		}
		k := copy(b[n:], r.rest)
		n, r.rest = n+k, r.rest[k:]
	}
	return n, nil
}

// The memory of the process does not grow with the size of the file.
func TestLargeFileStreams(t *testing.T) {
	tier.Limits.Require(t)
	const size = 200 << 20
	s := openTestStore(t, t.TempDir())
	schema := nodetest.ParseSchema(t,
		`{"name":"wide","unit":"row","label":"y","ignore":["note"],"columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean"}]}`)
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	line := []byte("0.5,1," + strings.Repeat("n", 500) + "\n")
	r := &sessionsReader{line: line, left: size, rest: []byte("x,y,note\n")}
	debug.FreeOSMemory() // exclude memory left over from earlier tests
	before, limit := anonymous(t), 0
	src := Source{Name: "large.csv", Size: size, Progress: func(done, _ int64) {
		if done%(8<<20) < 1<<18 {
			limit = max(limit, anonymous(t))
		}
	}}
	start := time.Now()
	done, err := s.Import(t.Context(), r, src)
	if err != nil || done.Added != (size+len(line)-1)/len(line) {
		t.Fatalf("%d rows, %v", done.Added, err)
	}
	t.Logf("%d MB, %d rows in %v; memory grew by %d MB", size>>20, done.Added,
		time.Since(start).Round(time.Millisecond), (limit-before)>>20)
	if grown := limit - before; grown > 64<<20 {
		t.Errorf("memory grew by %d MB over a file of %d MB", grown>>20, size>>20)
	}
}

// anonymous returns the size of the process's memory that is not backed by files, in bytes.
func anonymous(t *testing.T) int {
	b, err := os.ReadFile("/proc/self/status")
	if err != nil {
		tier.Unsupported(t, "this system does not say how much memory a process has")
	}
	_, rest, _ := strings.Cut(string(b), "RssAnon:")
	kB := 0
	if _, err := fmt.Sscanf(rest, "%d kB", &kB); err != nil {
		tier.Unsupported(t, "this system does not say how much memory a process has for itself")
	}
	return kB << 10
}

// On a full disk an import fails with a clear error and the existing rows are kept. The import
// succeeds once there is space.
func TestFullDiskDuringImport(t *testing.T) {
	tier.Disks.Require(t)
	dir := nodetest.SmallDisk(t, 8<<20)
	s := openTestStore(t, dir)
	must(t, s.SetSchema(bulkySchema(t)))
	importCSV(t, s, Train, bulkyCSV(10))
	_, err := s.Import(t.Context(), strings.NewReader(bulkyCSV(20_000)), Source{Name: "big.csv"})
	nodetest.WantError(t, err, "the disk is full", "free some disk space")
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("error %v", err)
	}
	wantCount(t, s, Train, 10)
	s = reopen(t, s)
	wantCount(t, s, Train, 10)
	wantNothing(t, s, 1)
	importCSV(t, s, Train, bulkyCSV(20))
	wantCount(t, s, Train, 30)
	wantCount(t, reopen(t, s), Train, 30)
}

// bulkySchema returns a schema whose rows take 1 kB each in a block.
func bulkySchema(t testing.TB) *schemas.Schema {
	columns := ""
	for i := range 128 {
		columns += fmt.Sprintf(`{"name":"x%d","kind":"numeric","max":1},`, i)
	}
	return nodetest.ParseSchema(t, `{"name":"bulky","unit":"row","label":"y","columns":[`+columns+
		`{"name":"y","kind":"boolean"}]}`)
}

// bulkyCSV returns a file with n rows of bulkySchema.
func bulkyCSV(n int) string {
	header := ""
	for i := range 128 {
		header += fmt.Sprintf("x%d,", i)
	}
	two := strings.Repeat(".1,", 128) + "0\n" + strings.Repeat(".3,", 128) + "1\n"
	return header + "y\n" + strings.Repeat(two, n)[:n*len(two)/2]
}

// bulkyStore returns a store with n rows of bulkySchema.
func bulkyStore(t *testing.T, dir string, n int) *Store {
	s := openTestStore(t, dir)
	must(t, s.SetSchema(bulkySchema(t)))
	importCSV(t, s, Train, bulkyCSV(n))
	return s
}

func TestCancelledLargeImportIsErased(t *testing.T) {
	s := bulkyStore(t, t.TempDir(), 1)
	ctx, cancel := context.WithCancel(t.Context())
	csv := bulkyCSV(6000) // large enough for several transactions
	_, err := s.Import(ctx, &cancelAfter{strings.NewReader(csv), len(csv) - 1000, cancel},
		Source{Name: "big.csv"})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	wantNothing(t, s, 1)
	wantNothing(t, reopen(t, s), 1)
}

// Texts and histories from JSON lines and labelled lines are stored as ids. The words themselves
// are not stored.
func TestImportOfOtherFormats(t *testing.T) {
	for format, c := range map[data.Format]struct{ schema, file, want string }{
		data.FormatJSONL: {`{"name":"events","unit":"purchase","label":"next","columns":[{"name":"user","kind":"id","min":1,"max":9},{"name":"at","kind":"time"},
			{"name":"past","kind":"sequence","length":2,"max":99,"of":"next","by":"user"},{"name":"next","kind":"id","min":1,"max":99}]}`,
			`{"user":3,"at":20,"next":41}` + "\n" + `{"user":3,"at":10,"next":40}` + "\n" +
				`{"user":4,"at":30,"next":41}`,
			"[[3 10 0 0 40] [3 20 0 40 41] [4 30 0 0 41]]"},
		data.FormatText: {`{"name":"questions","unit":"question","label":"intent","columns":[{"name":"text","kind":"text","length":3,"buckets":10000,"words":2,"seed":7},
			{"name":"intent","kind":"category","categories":["fee","card"]}]}`,
			"card\tLost CARD\nfee\t\n", "[[6860 6661 7471 1] [0 0 0 0]]"},
	} {
		schema, err := schemas.ParseSchema([]byte(c.schema))
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		s := openTestStore(t, dir)
		if err := s.SetSchema(schema); err != nil {
			t.Fatal(err)
		}
		src := Source{Name: "file", Part: Train, Format: format}
		for _, added := range []int{strings.Count(c.want, "[") - 1, 0} {
			done, err := s.Import(t.Context(), strings.NewReader(c.file), src)
			if err != nil || done.Added != added || done.Already != (added == 0) {
				t.Errorf("%s: %+v, %v", format, done, err)
			}
		}
		rows, err := reopen(t, s).Rows(Train)
		if got := fmt.Sprint(rows); err != nil || got != c.want {
			t.Errorf("%s: %s, %v; want %s", format, got, err, c.want)
		}
		_, err = s.Import(t.Context(), strings.NewReader(c.file+"\nx"), src)
		nodetest.WantError(t, err, "file:")
	}
}
