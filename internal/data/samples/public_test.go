package samples_test

import (
	"crypto/sha256"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// realData returns the directory of the named public data set.
func realData(t testing.TB, name string) string {
	t.Helper()
	dir := tier.DataDir(t)
	return filepath.Join(dir, name)
}

func TestFashionMNIST(t *testing.T) {
	files := map[string]string{
		"train-images-idx3-ubyte.gz": string(datatest.Gzip(t,
			datatest.IDXImages(2, 3, "\x00\x33\x66\x99\xcc\xff", "\xff\xff\xff\xff\xff\xff"))),
		"train-labels-idx1-ubyte":   datatest.IDXLabels(9, 0),
		"t10k-images-idx3-ubyte":    datatest.IDXImages(2, 3, "\x00\x00\x00\x00\x00\x33"),
		"t10k-labels-idx1-ubyte.gz": string(datatest.Gzip(t, datatest.IDXLabels(4))),
	}
	train, test, err := samples.FashionMNIST(datatest.Directory(t, files))
	want := []float32{0, .2, .4, .6, .8, 1, 1, 1, 1, 1, 1, 1}
	near := func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-6 }
	if err != nil || !slices.EqualFunc(train.X, want, near) ||
		!slices.Equal(train.Y, []float32{9, 0}) || !slices.Equal(train.Input, []int{2, 3, 1}) {
		t.Errorf("%+v, %v", train, err)
	}
	if test.Len() != 1 || test.Classes != 10 || test.Targets != 1 || !near(test.X[5], .2) ||
		test.Y[0] != 4 {
		t.Errorf("%+v", test)
	}
	for name, text := range map[string]string{
		"train-labels-idx1-ubyte: the file has 3 labels, but there are " +
			"2 images": datatest.IDXLabels(1, 2, 3),
		"train-labels-idx1-ubyte: label 2 is 10; expected 0 to 9":           datatest.IDXLabels(1, 10),
		"train-labels-idx1-ubyte: read IDX labels: the header is truncated": "",
		"t10k-labels-idx1-ubyte.gz: read IDX labels: the file starts": string(datatest.Gzip(t,
			datatest.IDXImages(1, 1, "x"))),
		"t10k-images-idx3-ubyte: unsupported size: 0 images": datatest.IDXImages(2, 3),
		"t10k-images-idx3-ubyte: unsupported size: 1 images of 4096 × " +
			"1 pixels": datatest.IDXImages(4096, 1, "x"),
		"t10k-images-idx3-ubyte: read IDX images: the file has extra data": datatest.IDXImages(2, 3,
			"abcdef", "ghijkl")[:16+6] + "x",
		"t10k-images-idx3-ubyte: read IDX images: the file is truncated at": datatest.IDXImages(2, 3,
			"abcde"),
		"training images have the shape [2 3 1], but test images have the " +
			"shape [3 2 1]": datatest.IDXImages(3, 2,
			"abcdef"),
	} {
		file, _, found := strings.Cut(name, ": ")
		if !found {
			file = "t10k-images-idx3-ubyte"
		}
		old := files[file]
		files[file] = text
		if strings.Contains(name, "has extra data") {
			files[file] = datatest.IDXImages(2, 3, "abcdef") + "x"
		}
		if _, _, err := samples.FashionMNIST(datatest.Directory(t, files)); err == nil ||
			!strings.Contains(err.Error(), name) {
			t.Errorf("%v, want %q", err, name)
		}
		files[file] = old
	}
	delete(files, "t10k-images-idx3-ubyte")
	if _, _, err := samples.FashionMNIST(datatest.Directory(t, files)); err == nil ||
		!strings.Contains(err.Error(), "t10k-images-idx3-ubyte: no such file") {
		t.Error(err)
	}
}

func TestBANKING77(t *testing.T) {
	tok := schemas.Tokeniser{Buckets: 5000, Words: 2}
	files := map[string]string{
		"train.csv": "text,category\n\"Lost, my card\",lost\nWhat fee?,fee\nWhere?,card\n",
		"test.csv":  "category,text\nlost,\"Gone\nis it\"\n",
	}
	train, test, categories, err := samples.BANKING77(datatest.Directory(t, files), tok, 4)
	if err != nil || !slices.Equal(categories, []string{"card", "fee", "lost"}) ||
		!slices.Equal(train.Y, []float32{2, 1, 0}) || !slices.Equal(test.Y, []float32{2}) {
		t.Fatalf("%+v, %+v, %v, %v", train, test, categories, err)
	}
	want := make([]float32, 4)
	for i, text := range []string{"Lost, my card", "What fee?", "Where?"} {
		tok.IDs(text, want)
		if !slices.Equal(train.X[4*i:4*i+4], want) {
			t.Errorf("%s: %v, want %v", text, train.X[4*i:4*i+4], want)
		}
	}
	if train.Classes != 3 || test.Classes != 3 || test.Len() != 1 || test.Values() != 4 {
		t.Errorf("%+v", test)
	}
	for name, text := range map[string]string{
		"test.csv: line 2: category \"gone\" does not occur in": "text,category\na,gone\n",
		"test.csv: header: ": "",
		"test.csv: line 1: the columns are [\"text\" \"class\"]; expected them to " +
			"include text": "text,class\n",
		"test.csv: record on line 2: wrong number":                "text,category\na\n",
		"test.csv: line 3: the category is empty":                 "text,category\na,fee\na,\n",
		"test.csv: line 2: the category is empty, or the text is": "text,category\na\xff,fee\n",
		"test.csv: the file contains no texts":                    "text,category\n",
		"train.csv: the number of categories is 1; " +
			"expected": "text,category\na,fee\n",
		"train.csv: the file contains no texts":  "text,category\n",
		"tokenise texts: the length is 0":        "",
		"tokenise texts: buckets is 0; expected": "",
	} {
		file, _, _ := strings.Cut(name, ":")
		old, length, tok := files[file], 4, tok
		switch name {
		case "tokenise texts: the length is 0":
			length = 0
		case "tokenise texts: buckets is 0; expected":
			tok.Buckets = 0
		}
		files[file] = text
		if _, _, _, err := samples.BANKING77(datatest.Directory(t, files), tok,
			length); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%v, want %q", err, name)
		}
		files[file] = old
	}
}

// TestTinyShakespeare uses 30 characters, of which 27 are for training: 13 windows of two
// characters, plus the character after the last window.
func TestTinyShakespeare(t *testing.T) {
	text := strings.Repeat("ab\nab", 4) + "é" + strings.Repeat("a", 9) // 30 characters
	dir := datatest.Directory(t, map[string]string{"input.txt.gz": string(datatest.Gzip(t, text))})
	train, validation, alphabet, err := samples.TinyShakespeare(dir, 2)
	if err != nil || string(alphabet) != "\nabé" || train.Len() != 13 || validation.Len() != 1 ||
		validation.Targets != 2 {
		t.Fatalf("%+v, %+v, %q, %v", train, validation, string(alphabet), err)
	}
	runes := []rune(text)
	for i, x := range train.X {
		if alphabet[int(x)] != runes[i] || alphabet[int(train.Y[i])] != runes[i+1] {
			t.Errorf("character %d is %q before %q", i, alphabet[int(x)], alphabet[int(train.Y[i])])
		}
	}
	if !slices.Equal(validation.X, []float32{1, 1}) || !slices.Equal(validation.Y, []float32{1, 1}) {
		t.Errorf("%+v", validation)
	}
	for want, c := range map[string]struct {
		text   string
		window int
	}{
		"only 30 characters, too few for windows of length 3":   {text, 3},
		"the window length is 0 characters; expected 1 to 4096": {text, 0},
		"input.txt: the text has only 0 characters, too few":    {"", 1},
		"input.txt: the text is not UTF-8":                      {"\xff", 1},
	} {
		if _, _, _, err := samples.TinyShakespeare(datatest.Directory(t,
			map[string]string{"input.txt": c.text}),
			c.window); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// TestOnlineRetail uses a customer 2 who buys 9, 4, 9 again, 7, 5 and 6. The file is not sorted by
// time, and 6 is the earliest purchase.
func TestOnlineRetail(t *testing.T) {
	files := map[string]string{"purchases.csv": `customer,country,minute,item
2,4,10,9
0,7,1,1
2,4,10,4
2,4,11,9
0,7,2,2
2,4,12,7
2,4,13,5
2,4,9,6
0,7,3,10
`}
	h, err := samples.OnlineRetail(datatest.Directory(t, files), 3)
	if err != nil || h.MaxUser != 3 || h.MaxItem != 11 ||
		fmt.Sprint(*h) != "{3 11 [1 3] [[2] [7 10 5]] [3 8] [11 6] [7 4]}" {
		t.Fatalf("%+v, %v", h, err)
	}
	nowhere := strings.ReplaceAll(files["purchases.csv"], "country", "county")
	if other, err := samples.OnlineRetail(datatest.Directory(t,
		map[string]string{"purchases.csv": nowhere}), 3); err != nil || other.Country != nil {
		t.Errorf("without countries: %+v, %v", other, err)
	}
	w := h.Windows(2)
	if fmt.Sprint(w.X, w.Y, w.Classes) != "[0 7 7 10] [10 5] 12" {
		t.Errorf("%+v", w)
	}
	for test, want := range map[bool]string{
		false: "[0 0 2 7 10 5] [3 8] [[2] [7 10 5]]",
		true:  "[0 2 3 10 5 8] [11 6] [[2 3] [7 10 5 8]]",
	} {
		q, seen := h.Queries(3, test)
		if fmt.Sprint(q.X, q.Y, seen) != want {
			t.Errorf("%v %v %v, want %s", q.X, q.Y, seen, want)
		}
	}
	p := h.Pairs(2, 1)
	if p.Len() != 12 || p.Values() != 2 || p.Classes != 1 {
		t.Errorf("%+v", p)
	}
	for i, y := range p.Y {
		user, item := p.X[2*i], int32(p.X[2*i+1])
		u := slices.Index(h.User, int32(user))
		if (y == 1) != slices.Contains(h.Train[u], item) || y == 1 != (i%3 == 0) || item < 1 ||
			int(item) > h.MaxItem {
			t.Errorf("user %v, item %d: %v", user, item, y)
		}
	}
	if h, err = samples.OnlineRetail(datatest.Directory(t, files),
		4); err != nil || len(h.User) != 1 || h.MaxItem != 11 {
		t.Errorf("%+v, %v", h, err)
	}
	for text, want := range map[string]string{
		"customer,item\n1,2\n":        "purchases.csv: line 1: the columns",
		"customer,minute,item\n1,2\n": "purchases.csv: record on line 2",
		"customer,minute,item\n1,2,x\n": "purchases.csv: line 2: column item: \"x\" is not " +
			"an integer",
		"customer,minute,item\n1,2,16777215": "line 2: column item: \"16777215\" is not an integer " +
			"from 0 to 16777214",
		"customer,minute,item\n-1,2,3":         "line 2: column customer: \"-1\"",
		"customer,minute,item\n1,NaN,3":        "line 2: column minute: \"NaN\"",
		"customer,minute,item\n1,2,3\n1,3,4\n": "purchases.csv: no user has at least 3 items",
		"":                                     "purchases.csv: header",
	} {
		if _, err := samples.OnlineRetail(datatest.Directory(t,
			map[string]string{"purchases.csv": text}),
			3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if _, err := samples.OnlineRetail(t.TempDir(), 2); err == nil ||
		!strings.Contains(err.Error(), "at least 3") {
		t.Error(err)
	}
}

// TestPublishedSplits reads the real data sets if they are available, and checks their sizes. For
// purchases it also checks the digest of the split that others use for comparison.
func TestPublishedSplits(t *testing.T) {
	tier.Datasets.Require(t)
	train, test, err := samples.FashionMNIST(realData(t, "fashion-mnist"))
	if err != nil || train.Len() != 60_000 || test.Len() != 10_000 {
		t.Fatal(train.Len(), test.Len(), err)
	}
	sum := 0.0
	for _, v := range train.X {
		sum += float64(v)
	}
	if mean := sum / float64(len(train.X)); math.Abs(mean-.28604) > 1e-5 {
		t.Errorf("mean %v", mean)
	}
	questions, held, categories, err := samples.BANKING77(realData(t, "banking77"),
		schemas.Tokeniser{Buckets: 20_000, Words: 2}, 64)
	if err != nil || questions.Len() != 10_003 || held.Len() != 3080 || len(categories) != 77 {
		t.Fatal(questions.Len(), held.Len(), len(categories), err)
	}
	chars, validation, alphabet, err := samples.TinyShakespeare(realData(t, "tinyshakespeare"), 64)
	if err != nil || len(alphabet) != 65 || chars.Len() != (1_003_854-1)/64 ||
		validation.Len() != (111_540-1)/64 {
		t.Fatal(chars.Len(), validation.Len(), len(alphabet), err)
	}
	h, err := samples.OnlineRetail(realData(t, "online-retail"), 5)
	if err != nil || len(h.User) != 4076 || h.MaxItem != 3659 {
		t.Fatal(h, err)
	}
	digest := sha256.New()
	for u, items := range h.Train {
		fmt.Fprintf(digest, "item %d %d %d", h.User[u]-1, h.Test[u]-1, h.Validation[u]-1)
		for _, item := range items {
			fmt.Fprintf(digest, " %d", item-1)
		}
		fmt.Fprintln(digest)
	}
	if got := fmt.Sprintf("%x",
		digest.Sum(nil)); got != "1fc7096bd16d0ef9da852690b1a5846beea8e0d49b56af075aeea1ba408bc25c" {
		t.Errorf("digest of the split %s", got)
	}
}
