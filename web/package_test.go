// Package web tests the npm package, in Node.js and in Chromium, and the page in examples/web. The
// package's JavaScript is in npm/ and its Go code is in wasm/. .ci/run web prepares and runs the
// tests. To run them manually:
//
//	go -C tools run ./release --npm
//	export CHOIR_TEST_PACKAGE=$(echo $PWD/dist/choir-*.tgz) CHOIR_TEST_MODELS=DIR
//	CHOIR_TIER=full CHOIR_KERNEL=go go test ./web
//
// DIR contains the files that the five demos leave in models/ with --keep. The pure Go kernels
// round as WebAssembly does, so that nearly tied items are ranked in the same order.
package web

import (
	"bytes"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install sets up a copy of examples/web as its README describes, and adds the scripts from
// testdata.
func install(t testing.TB) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, pattern := range []string{"../examples/web/*.*", "testdata/*.mjs"} {
		for _, path := range must(filepath.Glob(pattern)) {
			check(t, os.WriteFile(filepath.Join(dir, filepath.Base(path)), must(os.ReadFile(path)), 0o600))
		}
	}
	check(t, os.CopyFS(filepath.Join(dir, "models"), os.DirFS(tier.Input(t, "MODELS"))))
	run(t, dir, "", "npm", "install", "--prefix", ".", "--no-save", "--offline", "--no-audit",
		tier.Input(t, "PACKAGE"))
	return dir
}

// run returns what a program prints.
func run(t testing.TB, dir, input, program string, args ...string) []byte {
	t.Helper()
	var errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &errs)
	}
	return out
}

func TestPackageHasLicences(t *testing.T) {
	tier.Web.Require(t)
	dir := filepath.Join(install(t), "node_modules", "choir")
	if !bytes.Contains(must(os.ReadFile(dir+"/THIRD_PARTY_LICENSES")), []byte("Go's library")) {
		t.Error("Go's licence is missing")
	}
}

// The module behaves as choir.d.ts declares.
func TestModule(t *testing.T) {
	tier.Web.Require(t)
	dir := install(t)
	ids := (&samples.Purchases{Items: make([]string, 3)}).Schema(2)
	ids.LabelColumn().Categories = []string{"a", "1152921504606847000", "1152921504606847001"}
	spec := must(model.Head{}.Spec(model.DefaultArchitecture(ids), ids.Input(), 4, 4))
	pets := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{2, 2, 3},
		Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
	pets.Complete()
	sums := schemas.Collect(pets, []schemas.Row{make(schemas.Row, pets.Values())})
	linear := must(model.Architecture{Loss: "logistic",
		Layers: []model.LayerSpec{{Kind: "flatten"}, {Kind: "dense", Units: 1}}}.Spec(pets.Input(), 1))
	for name, m := range map[string]*model.Model{
		"ids": {Schema: ids, Statistics: must(schemas.NewStatistics(ids, []int64{5})),
			Network: must(spec.Compile())},
		"pets": {Schema: pets, Statistics: must(schemas.NewStatistics(pets, sums)),
			Network: must(linear.Compile())},
	} {
		m.Name, m.Variant, m.Params = name, model.VariantFloat32, m.Network.Initial(1)
		check(t, os.WriteFile(filepath.Join(dir, name+".safetensors"), must(m.Encode()), 0o600))
	}
	noise, file := image.NewGray(image.Rect(0, 0, 200, 200)), new(bytes.Buffer)
	must(rand.NewChaCha8([32]byte{}).Read(noise.Pix))
	check(t, png.Encode(file, noise))
	check(t, os.WriteFile(filepath.Join(dir, "noise.png"), file.Bytes(), 0o600))
	// While V8 optimizes a function on another thread, it keeps the function's variables alive. In
	// wasm_exec.js these hold the instance, so the test of free would depend on that thread's speed.
	out := run(t, dir, "", "node", "--expose-gc", "--no-concurrent-recompilation", "module.mjs")
	t.Logf("%s", out)
}
