package datatest

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Directory writes files (contents by name) to a temporary directory and returns its path.
func Directory(t testing.TB, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Gzip returns text compressed with gzip.
func Gzip(t testing.TB, text string) []byte {
	t.Helper()
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	if _, err := w.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// IDXImages returns the contents of an IDX file with images of the given height and width.
func IDXImages(height, width int, images ...string) string {
	head := []byte{0, 0, 8, 3}
	for _, n := range []int{len(images), height, width} {
		head = binary.BigEndian.AppendUint32(head, uint32(n))
	}
	return string(head) + strings.Join(images, "")
}

// IDXLabels returns the contents of an IDX file with the given labels.
func IDXLabels(labels ...byte) string {
	return string(binary.BigEndian.AppendUint32([]byte{0, 0, 8, 1},
		uint32(len(labels)))) + string(labels)
}

// Workbook returns a minimal Excel workbook with the given XML for rows, shared strings and styles.
func Workbook(t testing.TB, method uint16, rows, shared, styles string) []byte {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, part := range [][2]string{
		{"xl/workbook.xml",
			`<x:workbook><x:sheets><x:sheet name="a" r:id="1"/></x:sheets></x:workbook>`},
		{"xl/_rels/workbook.xml.rels", `<r><R Id="1" Type="/worksheet" Target="/xl/a.xml"/>` +
			`<R Type="/sharedStrings" Target="b.xml"/><R Type="/styles" Target="c.xml"/></r>`},
		{"xl/a.xml", "<worksheet><sheetData>" + rows + "</sheetData></worksheet>"},
		{"xl/b.xml", "<sst>" + shared + "</sst>"},
		{"xl/c.xml", "<styleSheet>" + styles + "</styleSheet>"},
	} {
		w, err := z.CreateHeader(&zip.FileHeader{Name: part[0], Method: method})
		if err == nil {
			_, err = io.WriteString(w, part[1])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TillHeader is the CSV header for the rows that TillRows returns.
const TillHeader = "who,qty,amount,paid\n"

// TillRows returns n random sales rows as CSV. It also returns a summary row with their totals, as
// in a sales report. The summary row is a format string, in which the first and last cells are %s.
func TillRows(seed uint64, n int) (rows, total string) {
	r := rand.New(rand.NewPCG(seed, 1))
	var text strings.Builder
	pieces, cents := 0, 0
	for i := range n {
		qty := 1 + r.IntN(3)
		amount := qty * []int{999, 1250, 499, 2000}[r.IntN(4)]
		pieces, cents = pieces+qty, cents+amount
		fmt.Fprintf(&text, "c%d,%d,%.2f,%d\n", r.IntN(9), qty, float64(amount)/100, i%2)
	}
	return text.String(), fmt.Sprintf("%%s,%d,%.2f,%%s\n", pieces, float64(cents)/100)
}
