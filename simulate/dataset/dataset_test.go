package dataset

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/simulate/internal/fixture"
)

// Rows keep their owners when the data is split. The file has prices from 0 to 89, and price i
// belongs to store i%3.
func TestOwnersFollowRows(t *testing.T) {
	csv, _ := fixture.VisitRows(90)
	dir := fixture.Files(t, map[string]string{"v.csv": csv, "v.json": fixture.VisitSchema})
	d, err := (&Loader{}).Load(DataSettings{Path: dir + "/v.csv", Schema: dir + "/v.json",
		By: "store"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	// The prices are standardised, which preserves their order.
	price := func(i int) float32 { return d.Train.X[i*d.Train.Values()] }
	order := make([]int, d.Train.Len())
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		if price(a) < price(b) {
			return -1
		}
		return 1
	})
	schema, _ := schemas.ParseSchema([]byte(fixture.VisitSchema))
	var rows []schemas.Row
	if err := readers.ReadCSV(strings.NewReader(csv), "v.csv", schema,
		func(_ int, r schemas.Row) error { rows = append(rows, r); return nil }); err != nil {
		t.Fatal(err)
	}
	prices := []float64{}
	for _, r := range datasets.Split(schema, rows, 1).Train {
		prices = append(prices, r[0])
	}
	slices.Sort(prices)
	for k, i := range order {
		if got, want := d.Columns["store"][i], int32(prices[k])%3; got != want {
			t.Errorf("the visit of price %v is of store %d, want %d", prices[k], got, want)
		}
	}
	if groups := d.Columns["device"]; !slices.Contains(groups, 0) || !slices.Contains(groups, 1) ||
		slices.Contains(groups, 2) {
		t.Errorf("devices %v, want missing ones and phones", groups)
	}
}

func TestDataRefusals(t *testing.T) {
	csv, _ := fixture.VisitRows(30)
	dir := fixture.Files(t, map[string]string{"v.csv": csv, "v.json": fixture.VisitSchema,
		"bad.csv": "store,price,device,buys\n,1,phone,1\n", "notes.txt": "x"})
	part := fixture.Files(t, map[string]string{"train-images-idx3-ubyte": "x",
		"train-labels-idx1-ubyte.gz": "x"})
	wrong := fixture.Images(40, 20, 2)
	wrong["t10k-images-idx3-ubyte"] = "PNG and so on, which is no IDX file"
	for _, c := range []struct {
		s    DataSettings
		want string
	}{
		{DataSettings{Name: "imagenet"},
			`data: name "imagenet": expected one of arrays, banking77, blobs, fashion-mnist`},
		{DataSettings{Name: "fashion-minst"}, `data: name "fashion-minst": did you mean fashion-mnist?`},
		{DataSettings{Name: "mnist"},
			"mnist requires path: expected a directory that contains train-images-idx3-ubyte, " +
				"train-labels-idx1-ubyte, t10k-"},
		{DataSettings{Name: "mnist", Path: dir + "/no"},
			"path: " + dir + "/no does not exist; expected a directory"},
		{DataSettings{Name: "mnist", Path: dir + "/v.csv"}, "v.csv is a file; expected a directory"},
		{DataSettings{Name: "mnist", Path: part},
			"contains neither t10k-images-idx3-ubyte nor t10k-images-idx3-ubyte.gz; expected"},
		{DataSettings{Name: "mnist", Path: fixture.Files(t, wrong)},
			"t10k-images-idx3-ubyte: read IDX images: the file starts with 504e4720; expected 00000803"},
		{DataSettings{Name: "mnist", Path: dir, Schema: "x"},
			"schema does not apply to mnist, only to rows"},
		{DataSettings{Name: "shoppers", Path: "x"},
			"path does not apply to shoppers, only to arrays, banking77, fashion-mnist, "},
		{DataSettings{Schema: dir + "/v.json", Path: dir + "/v.csv", Read: data.Options{Numbers: "12"}},
			`rows: read: numbers is "12"; expected one of 1249.5, `},
		{DataSettings{Read: data.Options{SkipBad: 1}}, "read does not apply to shoppers, only to rows"},
		{DataSettings{Words: 3}, "words does not apply to shoppers, only to banking77"},
		{DataSettings{Name: "banking77", Buckets: 1, Path: fixture.Files(t,
			map[string]string{"train.csv": "x", "test.csv": "x"})},
			"tokenise texts: buckets is 1; expected 2 to 16777215"},
		{DataSettings{Alpha: 1}, "alpha does not apply to shoppers, only to fedprox-synthetic"},
		{DataSettings{Name: "rows"}, "rows: both path (the data file) and schema"},
		{DataSettings{Schema: dir + "/v.json"}, "rows: both path"},
		{DataSettings{Schema: dir + "/no.json", Path: dir + "/v.csv"}, "schema: open"},
		{DataSettings{Schema: dir + "/notes.txt", Path: dir + "/v.csv"}, "notes.txt is not JSON"},
		{DataSettings{Schema: dir + "/v.json", Path: dir + "/no.csv"}, "path: open"},
		{DataSettings{Schema: dir + "/v.json", Path: dir + "/v.csv", By: "shop"},
			`v.csv:1: there is no column "shop"; the file has store, price, device, buys`},
		{DataSettings{Schema: dir + "/v.json", Path: dir + "/bad.csv", By: "store"},
			"bad.csv:2: column store, which identifies the row's owner, is empty"},
		{DataSettings{Schema: dir + "/v.json", Path: dir + "/bad.csv"}, "rows leaves none for training"},
		{DataSettings{Name: "fedprox-synthetic", IID: true, Beta: 1},
			"it cannot be combined with alpha or beta"},
		{DataSettings{Name: "fedprox-synthetic", Alpha: -1},
			"synthetic(-1, 0): alpha and beta must each be between 0 and 1000"},
		{DataSettings{Name: "fedprox-synthetic", Path: dir + "/v.json"}, "unknown field"},
		{DataSettings{Name: "blobs", Classes: 1}, "classes is 1; expected 2 to 1000"},
		{DataSettings{Name: "blobs", Examples: -5}, "examples is -5; expected 2 to"},
		{DataSettings{Name: "shop", Examples: 5}, "5 sessions for 200 users; expected 10 to"},
		{DataSettings{Name: "online-retail", Form: "pairs",
			Path: fixture.Files(t, map[string]string{"purchases.csv": fixture.Purchases(3)})},
			`form is "pairs"; expected steps or items`},
		{DataSettings{Name: "online-retail", Length: -1,
			Path: fixture.Files(t, map[string]string{"purchases.csv": fixture.Purchases(3)})},
			"length is -1; expected 1 to 4096"},
		{DataSettings{Name: "tinyshakespeare", Length: -1,
			Path: fixture.Files(t, map[string]string{"input.txt": fixture.ShakespeareText})},
			"the window length is -1 characters"},
	} {
		if _, err := (&Loader{}).Load(c.s, 1); err == nil || !strings.Contains(err.Error(), c.want) ||
			!strings.HasPrefix(err.Error(), "data: ") {
			t.Errorf("%+v: %v, want %q", c.s, err, c.want)
		}
	}
}

// MNIST and Fashion-MNIST have the same file names. Reading one under the other's name is an error.
func TestOtherMNIST(t *testing.T) {
	even := make([]float32, 60_000)
	for i := range even {
		even[i] = float32(i % 10)
	}
	uneven := slices.Clone(even)
	uneven[0] = 1
	for _, c := range []struct {
		name   string
		labels []float32
		want   string
	}{
		{"mnist", uneven, ""}, {"fashion-mnist", even, ""}, {"fashion-mnist", even[:500], ""},
		{"mnist", even[:500], ""},
		{"mnist", even, "belong to the data set fashion-mnist; select that"},
		{"fashion-mnist", uneven, "belong to the data set mnist; select that"},
	} {
		err := checkMNISTVariant(DataSettings{Name: c.name}, &datasets.Set{Y: c.labels})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// A data set is read only once, even if several goroutines request it. Synthetic data is
// regenerated for a different seed.
func TestLoaderReadsOnce(t *testing.T) {
	l, fixed := &Loader{},
		DataSettings{Name: "mnist", Path: fixture.Files(t, fixture.Images(40, 20, 2))}
	load := func(s DataSettings, seed uint64) *Dataset {
		d, err := l.Load(s, seed)
		if err != nil {
			t.Error(err)
		}
		return d
	}
	first, blobs := load(fixed, 1), load(DataSettings{Name: "blobs"}, 1)
	var wg sync.WaitGroup
	for seed := range uint64(4) {
		wg.Go(func() {
			if load(fixed, seed) != first {
				t.Error("the files were read again")
			}
			if again := load(DataSettings{Name: "blobs"}, 1); again != blobs {
				t.Error("blobs were made again")
			}
		})
	}
	wg.Wait()
	if other := load(DataSettings{Name: "blobs"}, 2); other == blobs ||
		slices.Equal(other.Train.X, blobs.Train.X) {
		t.Error("another seed gave the same blobs")
	}
	for seed := range uint64(maxCached) {
		load(DataSettings{Name: "blobs"}, 10+seed)
	}
	if len(l.loads) != maxCached || load(fixed, 1) == first {
		t.Errorf("%d data sets are kept, want the last %d", len(l.loads), maxCached)
	}
}
