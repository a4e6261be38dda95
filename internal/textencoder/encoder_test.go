package textencoder

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
)

// reference is what testdata/make.py writes.
type reference struct {
	Texts []string
	Cases []struct {
		Name, Folder string
		Files        map[string]*string // files to replace in the directory; nil removes a file
		Tokens       [][]int32
		Vectors      [][]float32
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func decoded[T any](t testing.TB, path string) (v T) {
	t.Helper()
	if err := json.Unmarshal(must(os.ReadFile(path)), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// tiny returns a copy of a directory in testdata.
func tiny(name string) fstest.MapFS {
	from, folder := os.DirFS("testdata/"+name), fstest.MapFS{}
	for _, file := range append(must(fs.Glob(from, "*.*")), "1_Pooling/config.json") {
		folder[file] = &fstest.MapFile{Data: must(fs.ReadFile(from, file))}
	}
	return folder
}

// changed returns a copy of a directory in testdata with some files replaced. A nil value removes
// the file.
func changed(name string, files map[string]*string) fstest.MapFS {
	folder := tiny(name)
	for name, body := range files {
		delete(folder, name)
		if body != nil {
			folder[name] = &fstest.MapFile{Data: []byte(*body)}
		}
	}
	return folder
}

func converted(t testing.TB, folder fs.FS, p Precision) *Encoder {
	t.Helper()
	file, err := Convert(folder, p)
	if err != nil {
		t.Fatal(err)
	}
	return must(Open(file))
}

func vectorOf(e *Encoder, text string) []float32 {
	vector := make([]float32, e.Width())
	e.Encode(text, vector)
	return vector
}

func cosine(a, b []float32) float64 {
	dot := func(a, b []float32) (sum float64) {
		for i := range a {
			sum += float64(a[i]) * float64(b[i])
		}
		return sum
	}
	return dot(a, b) / math.Sqrt(dot(a, a)*dot(b, b))
}

func TestFoldersAreReadAsBySentenceTransformers(t *testing.T) {
	r := decoded[reference](t, "testdata/cases.json")
	for _, c := range r.Cases {
		t.Run(c.Folder+" "+c.Name, func(t *testing.T) {
			folder := changed(c.Folder, c.Files)
			for p, minimum := range map[Precision]float64{Float32: .999999, Int8: .99} {
				e := converted(t, folder, p)
				for i, text := range r.Texts {
					if got, _ := e.Tokenise(text); !slices.Equal(got, c.Tokens[i]) {
						t.Errorf("%q has the tokens %v, want %v", text, got, c.Tokens[i])
					} else if got := cosine(vectorOf(e, text), c.Vectors[i]); !(got >= minimum) {
						t.Errorf("%q in %s: the cosine is %v, want %v", text, p, got, minimum)
					}
				}
			}
		})
	}
}

func TestCutTextsAreReported(t *testing.T) {
	for _, name := range []string{"wordpiece", "unigram"} {
		e := converted(t, tiny(name), Int8)
		full := strings.Repeat("my ", e.MaxTokens()-2)
		for text, want := range map[string]bool{"": false, full: false, full + "\u200b ": false,
			full + "my": true, full + "paylater": true, full + "[SEP]</s>": true,
			full[3:] + "parcels": true, "my" + strings.Repeat(" ", textvalue.MaxBytes-2): true} {
			if _, cut := e.Round(text); cut != want {
				t.Errorf("%s: %.60q is cut: %v", name, text, cut)
			}
		}
	}
}

// A vector must not reveal other rows, not even through reused memory.
func TestAVectorDependsOnNoOtherText(t *testing.T) {
	texts := decoded[reference](t, "testdata/cases.json").Texts
	for _, p := range []Precision{Int8, Float32} {
		file := must(Convert(tiny("wordpiece"), p))
		before, shared := bytes.Clone(file), must(Open(file))
		var wg sync.WaitGroup
		for i, text := range texts {
			alone := raw.Bytes(vectorOf(must(Open(file)), text))
			wg.Go(func() {
				for k := range texts {
					vectorOf(shared, texts[(i+k)%len(texts)])
					if !bytes.Equal(raw.Bytes(vectorOf(shared, text)), alone) {
						t.Errorf("%s: %q has other bits among other texts", p, text)
					}
				}
			})
		}
		wg.Wait()
		if !bytes.Equal(file, before) {
			t.Errorf("%s: the encoder wrote to its file", p)
		}
	}
}

// Jobs identify an encoder by its digest, which must not depend on where it was converted. A
// process uses only one kernel implementation, so the test reruns itself with each.
func TestAllKernelsConvertToTheSameDigest(t *testing.T) {
	h := sha256.New()
	for _, p := range []Precision{Int8, Float32} {
		h.Write(must(Convert(tiny("unigram"), p)))
	}
	digest := fmt.Sprintf("digest %x", h.Sum(nil))
	if os.Getenv("CHOIR_KERNEL") != "" {
		t.Logf("path %s: %s", kernel.Path(), digest)
		return
	}
	for _, path := range []string{"go", "avx2", "avx512", "neon"} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "CHOIR_KERNEL="+path)
		out, err := cmd.CombinedOutput() // an unsupported kernel falls back to the fastest one
		if err != nil || !bytes.Contains(out, []byte(digest)) {
			t.Errorf("%s: %v\n%swant the %s", path, err, out, digest)
		}
	}
}

// Running jobs and stored models refer to these digests.
func TestDigestsStayTheSame(t *testing.T) {
	for name, want := range map[string]string{
		"wordpiece": "9d415f03423fae0ab4a15f0fec2966153468e175abaad254f19c39eb99293d57",
		"unigram":   "1987fda130bc322323e408e2c7ab1a9ef2c4165ecc38b25b0ea0a63ed21cd232",
	} {
		if got := fmt.Sprintf("%x", sha256.Sum256(must(Convert(tiny(name), Int8)))); got != want {
			t.Errorf("%s has the digest %s, want %s", name, got, want)
		}
	}
}

// Versions of choir that support only format version 1 ignore the tokeniser keys "spaces" and
// "lower_first".
func TestVersion1HasNothingThatEarlierProgramsIgnore(t *testing.T) {
	for _, c := range decoded[reference](t, "testdata/cases.json").Cases {
		e, want := converted(t, changed(c.Folder, c.Files), Int8), 1
		if strings.Contains(c.Name, "Metaspace") || strings.Contains(c.Name, "Replace") {
			want = 2
		}
		if e.Version != want || e.Tokeniser.LowerFirst {
			t.Errorf("%s: version %d with %+v, want version %d", c.Name, e.Version, e.Tokeniser, want)
		}
	}
}

func TestOpenRefusesDamagedFiles(t *testing.T) {
	file := must(Convert(tiny("wordpiece"), Int8))
	for _, c := range [][3]string{
		{`version\":1`, `version\":3`, "upgrade choir"},
		{`heads\":2`, `heads\":3`, "heads (3) does not divide"},
		{`layers\":2`, `layers\":3`, "2.attend"},
		{`"ids\":4`, `"ids\":1`, "outside the model's vocabulary"},
		{metadataKey, "other-encoder", "not a choir encoder file"},
	} {
		_, err := Open(bytes.Replace(file, []byte(c[0]), []byte(c[1]), 1))
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("with %s: %v, want %q", c[1], err, c[2])
		}
	}
	if _, err := Open(file[:len(file)-1]); err == nil {
		t.Error("a file without its end opens")
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(must(Convert(tiny("wordpiece"), Int8)), "Where is my café? [SEP] 我\xff")
	f.Add(must(Convert(tiny("unigram"), Int8)), "ｍｙ parcel <mask>")
	f.Add(must(Convert(tiny("unigram"), Float32)), strings.Repeat("my ", 30))
	f.Fuzz(func(t *testing.T, file []byte, text string) {
		e, err := Open(file)
		if err != nil {
			return
		}
		vector, _ := e.Round(text)
		values := make([]float64, textvalue.Values)
		textvalue.PutVector(values, vector)
		if !textvalue.IsValid(values, e.Width()) {
			t.Errorf("no row can hold the vector %v", vector)
		}
	})
}
