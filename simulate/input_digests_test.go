package simulate

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"image"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/filedigest"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// folderWith returns a new directory that contains the given files.
func folderWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func rowFiles() map[string]string {
	rows := "a,y\n"
	for i := range 100 {
		rows += fmt.Sprintf("%d,%v\n", i, i >= 50)
	}
	return map[string]string{"rows.csv": rows, "test.csv": rows, "schema.json": `{"name": "t",
		"unit": "row", "label": "y", "columns": [{"name": "a", "kind": "numeric", "max": 100},
		{"name": "y", "kind": "boolean"}]}`}
}

func onRowsIn(dir string) Experiment {
	return Experiment{Name: "x", Rounds: 3, Architecture: model.Architecture{Name: "logistic"},
		Partition: partition.Settings{Nodes: 2},
		Data: dataset.DataSettings{Path: filepath.Join(dir, "rows.csv"),
			Test: filepath.Join(dir, "test.csv"), Schema: filepath.Join(dir, "schema.json")}}
}

func inputsOf(t *testing.T, x Experiment, cfg RunConfig) map[string]string {
	t.Helper()
	digests, err := Inputs(x, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return digests
}

// differingKeys returns the keys of a that have another digest in b.
func differingKeys(a, b map[string]string) string {
	return strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(a)),
		func(key string) bool { return a[key] == b[key] }), " ")
}

// Editing an input changes only that input's digest. The directory and the seed affect no digest.
func TestInputsFollowContent(t *testing.T) {
	files := rowFiles()
	maps.Copy(files, map[string]string{
		"first.safetensors": "1", "conf.yaml": "1", "unused.py": "1", "lib/unused.py": "1",
		"train.py": "import os, net as n  # import unused\n" +
			"from lib import (\n  a,  # (first)\n  b)\n1",
		"net.py":          "import train\nif True: import late\n1",
		"late.py":         "1",
		"lib/__init__.py": "1", "lib/a.py": "from .c import f\n1", "lib/b.py": "1",
		"lib/c.py": "from . import d\n1", "lib/d.py": "1", "tool/__main__.py": "1",
	})
	digests := func(files map[string]string, seed uint64) map[string]string {
		dir := folderWith(t, files)
		x := onRowsIn(dir)
		x.Architecture = model.Architecture{Name: model.ExternalName,
			Model: filepath.Join(dir, "first.safetensors")}
		x.Trainer = TrainerSettings{Dir: dir,
			Command: []string{"python3", "train.py",
				"--conf=" + filepath.Join(dir, "conf.yaml"), "-m", "tool"}}
		return inputsOf(t, x, RunConfig{Seed: seed})
	}
	before := digests(files, 0)
	for name, want := range map[string]string{
		"rows.csv": "data.path", "test.csv": "data.test", "schema.json": "data.schema",
		"first.safetensors": "architecture.model", "conf.yaml": "trainer.command.2",
		"train.py": "trainer.command.1 trainer.module.train", "net.py": "trainer.module.net",
		"late.py": "trainer.module.late", "lib/__init__.py": "trainer.module.lib",
		"lib/b.py": "trainer.module.lib.b", "lib/d.py": "trainer.module.lib.d",
		"tool/__main__.py": "trainer.module.tool.__main__", "unused.py": "", "lib/unused.py": "",
	} {
		edited := maps.Clone(files)
		edited[name] = strings.Replace(files[name], "1", "2", 1)
		if got := differingKeys(before, digests(edited, 1)); got != want {
			t.Errorf("an edit of %s changes %q, want %q", name, got, want)
		}
	}
}

// However the trainer is started, its script and the modules that it imports count as inputs. No
// other file in its directory does.
func TestInputsFollowIndirectCommands(t *testing.T) {
	files := map[string]string{
		"t.py": "import lib.h\n1", "lib/h.py": "1", "plot.py": "1", "train.log": "1",
		"run.sh":       "#!/bin/sh\n# plot.py draws it\nexec python3 t.py >train.log\n1",
		"bin/start":    "#!/bin/sh\n. \"$(dirname \"$0\")/inner.sh\"\n1",
		"bin/inner.sh": ". ./inner.sh; cd other && PYTHONPATH=\"$PYTHONPATH:../src\" python3 -m u\n1",
		"scripts/v.py": "import sys; sys.path.insert(0, '.')\nimport lib.h\n1",
		"other/u.py":   "import deep\n1", "src/deep.py": "1",
		"real/r.py": "import beside\n1", "real/beside.py": "1", "beside.py": "1",
		"real/train": "#!/usr/bin/env python3\nimport beside\n1",
	}
	for _, c := range []struct {
		command, env []string
		want         string
	}{
		{[]string{"./run.sh"}, nil, "lib/h.py run.sh t.py"},
		{[]string{"sh", "-c", "exec python3 t.py"}, nil, "lib/h.py t.py"},
		{[]string{"bin/start"}, nil, "bin/inner.sh bin/start other/u.py src/deep.py"},
		{[]string{"python3", "scripts/v.py"}, nil, "lib/h.py scripts/v.py"},
		{[]string{"python3", "other/u.py"}, []string{"PYTHONPATH=src"}, "other/u.py src/deep.py"},
		{[]string{"python3", "link.py"}, nil, "beside.py real/beside.py real/r.py"},
		{[]string{"real/train"}, nil, "beside.py real/beside.py real/train"},
		{[]string{"installed-trainer"}, nil, ""},
	} {
		dir := folderWith(t, files)
		if err := os.Symlink(filepath.Join("real", "r.py"), filepath.Join(dir, "link.py")); err != nil {
			t.Fatal(err)
		}
		x := Experiment{Trainer: TrainerSettings{Dir: dir, Command: c.command, Env: c.env}}
		before := inputsOf(t, x, RunConfig{})
		if lacks := filedigest.LacksSource(c.command, before); lacks != (c.want == "") {
			t.Errorf("%v: LacksSource is %v", c.command, lacks)
		}
		var noticed []string
		for _, name := range slices.Sorted(maps.Keys(files)) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(files[name]+"2"), 0o600); err != nil {
				t.Fatal(err)
			}
			if after := inputsOf(t, x, RunConfig{}); !maps.Equal(before, after) {
				noticed, before = append(noticed, name), after
			}
		}
		if got := strings.Join(noticed, " "); got != c.want {
			t.Errorf("%v: edits are noticed in %q, want %q", c.command, got, c.want)
		}
	}
}

func TestInputsCoverImagesEncodersAndPublishedFiles(t *testing.T) {
	images := func(shade uint8) map[string]string {
		files := map[string]string{"schema.json": `{"name": "t", "unit": "row", "label": "y",
			"image": [2, 2, 1], "columns": [
			{"name": "image", "kind": "image", "shape": [2, 2, 1], "required": true},
			{"name": "y", "kind": "category", "categories": ["a", "b"]}]}`}
		for i := range 20 {
			picture, file := image.NewGray(image.Rect(0, 0, 2, 2)), new(bytes.Buffer)
			picture.Pix[0] = shade
			if err := png.Encode(file, picture); err != nil {
				t.Fatal(err)
			}
			files[fmt.Sprintf("images/%c/%d.png", 'a'+i%2, i)] = file.String()
		}
		dir := folderWith(t, files)
		return inputsOf(t, Experiment{Data: dataset.DataSettings{Path: filepath.Join(dir, "images"),
			Schema: filepath.Join(dir, "schema.json")}}, RunConfig{})
	}
	if a := images(0); !maps.Equal(a, images(0)) || differingKeys(a, images(9)) != "data.path" {
		t.Errorf("images: %v, %v with another pixel", a, images(9))
	}

	encoded := func(digit string) map[string]string {
		dir := folderWith(t, map[string]string{
			"rows.csv": "a,y\n" + strings.Repeat("x,true\nz,false\n", 20),
			"schema.json": `{"name": "t", "unit": "row", "label": "y", "columns": [{"name": "a",
			"kind": "text", "encoder": "e", "dim": 8, "digest": "` + strings.Repeat(digit, 64) + `"},
			{"name": "y", "kind": "boolean"}]}`})
		x := onRowsIn(dir)
		x.Data.Test = ""
		return inputsOf(t, x, RunConfig{Loader: &dataset.Loader{
			Encode: func(*schemas.Schema, []schemas.Row) error { return nil }}})
	}
	if got := differingKeys(encoded("1"), encoded("2")); got != "data.encoder" {
		t.Errorf("another encoder changes %q", got)
	}

	published := func(name, text string) map[string]string {
		return inputsOf(t, Experiment{Data: dataset.DataSettings{Name: "tinyshakespeare", Length: 4,
			Path: folderWith(t, map[string]string{name: text})}}, RunConfig{})
	}
	play := strings.Repeat("ROMEO:\nbut soft, what light\n\n", 20)
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	fmt.Fprint(w, play)
	w.Close()
	plain := published("input.txt", play)
	if !maps.Equal(plain, published("input.txt.gz", zipped.String())) ||
		differingKeys(plain, published("input.txt", play+play)) != "data.path" {
		t.Errorf("published files: %v", plain)
	}
}

func TestInputsCoverOwnData(t *testing.T) {
	digests := func(value float32) map[string]string {
		set := datasets.Set{X: []float32{value}, Y: []float32{1}, Input: []int{1}, Targets: 1, Classes: 2}
		return inputsOf(t, Experiment{Own: Own{Data: &dataset.Dataset{Train: set, Test: set}}},
			RunConfig{})
	}
	if a := digests(1); !maps.Equal(a, digests(1)) || differingKeys(a, digests(2)) != "own.data" {
		t.Errorf("%v, and %v with another value", a, digests(2))
	}
}

// A run resumes if the same files have moved to another path, but not if they have changed. System
// fidelity resumes without a snapshot.
func TestResumeComparesInputs(t *testing.T) {
	tier.Long.Require(t)
	files := rowFiles()
	x, moved := onRowsIn(folderWith(t, files)), onRowsIn(folderWith(t, files))
	files["rows.csv"] += "7,true\n"
	edited := onRowsIn(folderWith(t, files))
	whole := resultOf(t, x, RunConfig{})
	for _, fidelity := range []Fidelity{Math, System} {
		cfg := RunConfig{Fidelity: fidelity, Dir: t.TempDir()}
		ctx, stop := context.WithCancel(testseed.Context(t))
		first := cfg
		var snapshot bytes.Buffer
		first.Keep = func(s *Snapshot) error {
			stop()
			_, err := s.WriteTo(&snapshot)
			return errors.Join(err, ctx.Err())
		}
		_, err := Run(ctx, x, first)
		stop()
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if fidelity == Math {
			if cfg.Start, err = ReadSnapshot(&snapshot); err != nil {
				t.Fatal(err)
			}
		}
		var changed *filedigest.Changed
		if _, err := Run(testseed.Context(t), edited, cfg); !errors.As(err, &changed) ||
			!slices.Equal(changed.Inputs, []string{"data.path (" + edited.Data.Path + ")"}) {
			t.Errorf("%s, edited rows: %v", fidelity, err)
		}
		if r := resultOf(t, moved, cfg); r.ModelDigest != whole.ModelDigest ||
			len(r.Inputs) != 3 || !maps.Equal(r.Inputs, whole.Inputs) {
			t.Errorf("%s, moved rows: %+v, want %+v", fidelity, r, whole)
		}
	}
}

// A snapshot without input digests can be resumed, and its result then lists no digests.
func TestSnapshotWithoutInputsResumes(t *testing.T) {
	x := onRowsIn(folderWith(t, rowFiles()))
	var snapshot bytes.Buffer
	whole := resultOf(t, x, RunConfig{Keep: func(s *Snapshot) error {
		old, err := newTrial(x, RunConfig{})
		if err != nil {
			return err
		}
		s.Result.Inputs = nil
		if s.identity, err = old.identity(); err != nil {
			return err
		}
		snapshot.Reset()
		_, err = s.WriteTo(&snapshot)
		return err
	}})
	start, err := ReadSnapshot(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	r := resultOf(t, x, RunConfig{Start: start})
	if r.ModelDigest != whole.ModelDigest || r.Inputs != nil {
		t.Errorf("%+v, want the model %s and no inputs", r, whole.ModelDigest)
	}
}
