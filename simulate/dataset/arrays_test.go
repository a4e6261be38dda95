package dataset

import (
	"archive/zip"
	"bytes"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers/arrays"
	"choir.example/internal/data/validate"
	"choir.example/simulate/internal/fixture"
)

// arrayFiles holds the files that testdata/make.py describes.
const arrayFiles = "testdata/arrays.zip"

func loadWithWarnings(t *testing.T, s DataSettings, seed uint64) (d *Dataset, warnings string) {
	t.Helper()
	l := &Loader{Warn: func(_ string, s validate.Skipped) { warnings += fmt.Sprint(s.Warnings) }}
	d, err := l.Load(s, seed)
	if err != nil {
		t.Fatal(err)
	}
	return d, warnings
}

func TestEveryLayoutGivesTheSameExamples(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	colour, grey := []int{4, 5, 3}, []int{6, 10, 1}
	for _, c := range []struct {
		s     DataSettings
		shape []int
		test  int
		owned bool
	}{
		{DataSettings{Path: "nhwc.npz"}, colour, 6, true},
		{DataSettings{Path: "nchw.npz"}, colour, 6, true},
		{DataSettings{Path: "fortran.npz"}, colour, 6, true},
		{DataSettings{Path: "big-endian.npz"}, colour, 6, false},
		{DataSettings{Path: "half.npz"}, colour, 6, false},
		{DataSettings{Path: "grey.npz"}, grey, 6, false},
		{DataSettings{Path: "flat.npz"}, []int{60}, 6, false},
		{DataSettings{Path: "keras.npz"}, colour, 3, false},
		{DataSettings{Path: "clients"}, colour, 6, true},
		{DataSettings{Path: "tables"}, colour, 6, true},
		{DataSettings{Path: "splits"}, colour, 3, true},
		{DataSettings{Path: "splits/train", Test: "splits/test"}, colour, 3, true},
		{DataSettings{Path: "hub"}, colour, 3, false},
		{DataSettings{Path: "femnist.parquet", By: "writer_id", Label: "character"}, grey, 6, true},
		{DataSettings{Path: "bytes.parquet"}, colour, 6, false},
		{DataSettings{Path: "path-first.parquet"}, colour, 6, false},
	} {
		t.Run(c.s.Path, func(t *testing.T) {
			d, warnings := loadWithWarnings(t, c.s, 1)
			if !slices.Equal(d.Train.Input, c.shape) || d.Test.Len() != c.test || d.Train.Classes != 3 ||
				d.Train.Len() != 30-c.test || (d.Natural != "") != c.owned || warnings != "" {
				t.Fatalf("shape %v, %d + %d examples, %d classes, owners %q, warnings %q", d.Train.Input,
					d.Train.Len(), d.Test.Len(), d.Train.Classes, d.Natural, warnings)
			}
			seen := map[int]bool{}
			check := func(set datasets.Set, owners []int32) {
				for e, y := range set.Y {
					i := int(set.X[e*60]*255 + .5)
					if seen[i] || int(y) != i%3 || c.owned && int(owners[e]) != i/10 {
						t.Fatalf("image %d is repeated, or has the wrong label or owner", i)
					}
					seen[i] = true
					for k, v := range set.X[e*60:][:60] {
						if math.Abs(float64(v)*255-float64(i+k)) > .1 {
							t.Fatalf("value %d of image %d is %v", k, i, v*255)
						}
					}
				}
			}
			check(d.Train, d.Columns[d.Natural])
			check(d.Test, d.TestOwners)
		})
	}
}

func TestArrayRefusals(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	schema := fixture.Files(t, map[string]string{"v.json": fixture.VisitSchema}) + "/v.json"
	splits := fixture.Files(t, map[string]string{"a_test.npz": "", "test.csv": ""})
	for want, s := range map[string]DataSettings{
		"a_test.npz is named like test":        {Path: splits},
		"test.csv is named like test":          {Path: splits, Schema: schema},
		"array x, index 29: a value is NaN":    {Path: "nan.npz"},
		"array y is NaN":                       {Path: "nan-label.npz"},
		"array y: an object array is a pickle": {Path: "object.npz"},
		`the dtype is "<c16"`:                  {Path: "complex.npz"},
		"add a trainer":                        {Path: "one-hot.npz"},
		"range from -1 to 1":                   {Path: "negative.npz", Task: classification},
		"set data.task to":                     {Path: "negative.npz"},
		`task is "classes"`:                    {Path: "flat.npz", Task: "classes"},
		`no array x, only ["arr_0"`:            {Path: "unnamed.npz"},
		"x_test has non-uint8":                 {Path: "mixed.npz"},
		"shape [6 10 1]":                       {Path: "nhwc.npz", Test: "grey.npz"},
		`no client ids named "user"`:           {Path: "clients", By: "user"},
		`one of ["hsf_id" "character"]`:        {Path: "femnist.parquet", By: "writer_id"},
		"set data.size":                        {Path: "sizes.parquet"},
		"row 1: column image is empty":         {Path: "paths.parquet"},
		"set data.schema":                      {Path: "no-images.parquet"},
		"different data sets":                  {Path: "."},
		"LEAF's JSON":                          {Path: "leaf"},
		arrays.Guide:                           {Path: "leaf/all.json", Schema: schema},
		"a Python pickle":                      {Path: "cifar"},
		"CIFAR's own format":                   {Path: "data_batch_1.bin"},
		"is not built in":                      {Name: "cifar10"},
		"schema does not apply to .npz":        {Path: "flat.npz", Schema: schema},
	} {
		if _, err := (&Loader{}).Load(s, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", s.Path, err, want)
		}
	}
}

func TestImagesAreResizedOnRequest(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	d, _ := loadWithWarnings(t, DataSettings{Path: "sizes.parquet", Size: 8}, 1)
	if !slices.Equal(d.Train.Input, []int{8, 8, 3}) {
		t.Errorf("shape %v", d.Train.Input)
	}
}

func TestDoubtfulArraysAreReported(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	if err := os.Remove("hub/data/train-00001-of-00002.parquet"); err != nil {
		t.Fatal(err)
	}
	dir := fixture.Files(t, map[string]string{
		"p.csv": "p0,y\n" + strings.Repeat("0.5,1\n1,0\n", 20),
		"p.json": `{"name":"p","unit":"image","label":"y","image":[1,1],"columns":[
			{"name":"p0","kind":"numeric","max":255},{"name":"y","kind":"boolean"}]}`})
	for from, to := range map[string]string{"keras.npz": "clients/k.npz",
		"splits/test": "splits/validation"} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	for want, s := range map[string]DataSettings{
		"in only 1 of 4 files":    {Path: "clients"},
		`["validation"] are not`:  {Path: "splits"},
		"from -176 to 0":          {Path: "unscaled.npz"},
		`["test_x"] are not used`: {Path: "unscaled.npz"},
		"1 of a split's 2 shards": {Path: "hub"},
		"no pixel exceeds 1":      {Path: dir + "/p.csv", Schema: dir + "/p.json"},
	} {
		d, got := loadWithWarnings(t, s, 1)
		if !strings.Contains(got, want) || !strings.Contains(fmt.Sprint(d.Warnings), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestClientsNamedLikeSplitsAreRefused(t *testing.T) {
	for name, want := range map[string]bool{"testset": true, "a_val": true, "Validation2": true,
		"latest": false, "valencia": false} {
		if err := checkTrainingFiles([]arrays.File{{Client: name}}); (err != nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAmbiguousLabelsNeedATask(t *testing.T) {
	const ambiguous, amounts = "set data.task to classification or", "numeric 0"
	for _, c := range []struct {
		stored         arrays.LabelType
		first, step, n float64
		task, want     string // the kind and the number of classes, or the error
	}{
		{arrays.Integers, 60, 7, 50, "", ambiguous},
		{arrays.Integers, 60, 7, 50, regression, amounts},
		{arrays.Integers, 0, 1, 3000, "", ambiguous},
		{arrays.Integers, 0, 2, 2, "", ambiguous},
		{arrays.Integers, 3, 5, 2, "", ambiguous},
		{arrays.Integers, 3, 5, 2, classification, "category 9"},
		{arrays.Integers, 1, 1, 1000, "", "category 1001"},
		{arrays.Integers, -1, 2, 2, classification, "range from -1 to 1"},
		{arrays.Floats, 60, 7, 50, "", amounts},
		{arrays.Floats, 0, 1, 3000, "", amounts},
		{arrays.Floats, 0, 1, 5, "", "category 5"},
		{arrays.Floats, 0, 1, 5, regression, amounts},
		{arrays.Floats, 1, 1, 26, "", ambiguous},
		{arrays.Floats, 1, 1, 26, classification, "category 27"},
		{arrays.Floats, -1, 2, 2, "", ambiguous},
		{arrays.Floats, 0, .5, 3, classification, "not whole numbers"},
		{arrays.Strings, 3, 5, 2, "", "category 2"},
		{arrays.Strings, 3, 5, 2, regression, "are strings"},
	} {
		a := arrayLoader{first: &arrays.Examples{LabelType: c.stored}, settings: DataSettings{Task: c.task}}
		for i := range int(c.n) {
			a.first.Labels = append(a.first.Labels, fmt.Sprint(c.first+float64(i)*c.step))
			a.train = append(a.train, example{a.first, i})
		}
		_, label, err := a.parseLabels()
		got := fmt.Sprintf("%s %d", label.Kind, len(label.Categories))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v: got %s", c, got)
		}
	}
}

func TestTheSeedSelectsHeldOutArrays(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	l := &Loader{}
	for path, fixed := range map[string]bool{"clients": false, "keras.npz": true, "hub": true} {
		s := DataSettings{Path: path}
		again, _ := loadWithWarnings(t, s, 1)
		one, _ := l.Load(s, 1)
		two, _ := l.Load(s, 2)
		if !slices.Equal(one.Test.X, again.Test.X) || slices.Equal(one.Test.X, two.Test.X) != fixed ||
			(one == two) != fixed || !maps.Equal(one.Digests, two.Digests) {
			t.Errorf("%s: wrong split, sharing or digests", path)
		}
	}
}

func TestDigestsCoverEveryClientFile(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	s := DataSettings{Path: "splits/train", Test: "splits/test"}
	for _, c := range []struct{ from, to, key string }{
		{"clients/c10.npz", "splits/train/c10.npz", "data.path"},
		{"clients/c2.npz", "splits/test/c2.npz", "data.test"},
		{"splits/test/c2.npz", "splits/test/c3.npz", "data.test"},
	} {
		before, _ := loadWithWarnings(t, s, 1)
		if err := os.Rename(c.from, c.to); err != nil {
			t.Fatal(err)
		}
		if after, _ := loadWithWarnings(t, s, 1); before.Digests[c.key] == after.Digests[c.key] {
			t.Errorf("%s does not cover %s", c.key, c.to)
		}
	}
}

func TestOneTablePerClient(t *testing.T) {
	const header = "store,price,device,buys\n"
	dir := fixture.Files(t, map[string]string{"v.json": fixture.VisitSchema,
		"c2.csv":  header + strings.Repeat("s,0,phone,1\n", 20),
		"c10.csv": header + strings.Repeat("s,1,phone,0\n", 20)})
	s := DataSettings{Path: dir, Schema: dir + "/v.json"}
	d, _ := loadWithWarnings(t, s, 1)
	for i, row := range d.TrainRows {
		name := d.GroupName(byFile, d.Columns[byFile][i])
		if name != []string{"c2", "c10"}[int(row[0])] || d.Digests["data.path"] == "" {
			t.Fatalf("row %v belongs to %q; digests %v", row, name, d.Digests)
		}
	}
	s.Path = fixture.Unzip(t, arrayFiles) + "/rows"
	for by, want := range map[string][]string{"": nil, byFile: {"a", "b"}} {
		s.By = by
		if d, _ := loadWithWarnings(t, s, 1); !slices.Equal(d.names, want) {
			t.Errorf("Parquet by %q: owners %q", by, d.names)
		}
	}
}

// Neighbouring pixels differ by 11 in one file, and by 700 in the other. The latter's first image
// has 8 bits.
func TestSixteenBitImagesKeepAllBits(t *testing.T) {
	t.Chdir(fixture.Unzip(t, arrayFiles))
	for path, steps := range map[string][2]float64{
		"ten-bits.parquet": {11. / 1023, 11. / 1023}, "two-depths.parquet": {1. / 255, 700. / 65535},
	} {
		d, warnings := loadWithWarnings(t, DataSettings{Path: path, Test: path}, 1)
		for k, v := range d.Train.X {
			image := k / 60
			if want := float64(image+k%60) * steps[min(image, 1)]; math.Abs(float64(v)-want) > 1e-6 {
				t.Fatalf("%s: value %d is %v, want %v", path, k, v, want)
			}
		}
		if strings.Contains(warnings, "only 10 bits") != (path == "ten-bits.parquet") {
			t.Errorf("%s: warnings %q", path, warnings)
		}
	}
}

// forgedNPZ returns an archive whose array x claims a shape and a size in bytes, but has no data.
func forgedNPZ(shape string, size uint64) []byte {
	header := "{'fortran_order': False, 'descr': '|u1', 'shape': (" + shape + "), }"
	npy := append([]byte{0x93, 'N', 'U', 'M', 'P', 'Y', 1, 0, byte(len(header)), 0}, header...)
	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	w, _ := archive.CreateRaw(&zip.FileHeader{Name: "x.npy", CompressedSize64: uint64(len(npy)),
		UncompressedSize64: uint64(len(npy)) + size})
	_, _ = w.Write(npy)
	_ = archive.Close()
	return file.Bytes()
}

func TestDamagedArraysAreRefused(t *testing.T) {
	whole, err := os.ReadFile(fixture.Unzip(t, arrayFiles) + "/nhwc.npz")
	if err != nil {
		t.Fatal(err)
	}
	whole[500]++
	for i, file := range [][]byte{nil, whole, whole[:900], forgedNPZ("2, 2", 4),
		forgedNPZ("1000000, 1000000", 1e12), forgedNPZ("4294967296, 4294967296", 0)} {
		dir := fixture.Files(t, map[string]string{"f.npz": string(file)})
		_, err := (&Loader{}).Load(DataSettings{Path: dir}, 1)
		if err == nil || !strings.Contains(err.Error(), "is damaged") {
			t.Errorf("file %d: %v", i, err)
		}
	}
}

func FuzzArrays(f *testing.F) {
	dir := fixture.Unzip(f, arrayFiles)
	for _, name := range []string{"nchw.npz", "half.npz", "regression.npz", "path-first.parquet"} {
		file, err := os.ReadFile(dir + "/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(file)
	}
	for _, shape := range []string{"", "0,", "0, 99999999999999999999", "99999999999, 0"} {
		f.Add(forgedNPZ(shape, 0))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, name := range []string{"f.npz", "f.parquet"} {
			s := DataSettings{Path: fixture.Files(t, map[string]string{name: string(file)})}
			d, err := (&Loader{}).Load(s, 1)
			if err == nil && len(d.Train.X) != d.Train.Len()*d.Train.Values() {
				t.Errorf("%d values for %d examples", len(d.Train.X), d.Train.Len())
			}
		}
	})
}
