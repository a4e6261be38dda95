package job

import "testing"

func TestDeviceRecommenderDefaults(t *testing.T) {
	schema := schemaOf(owner, history, item)
	for _, c := range []struct {
		population, updates, recommend, strategy string
		codec, sparse                            bool
	}{
		{"", "plain", "", "", true, false},
		{"devices", "plain", "", "fedadam", false, true},
		{"devices", "plain", "both", "fedadam", false, true},
		{"devices", "masked", "neural", "fedadam", false, false},
		{"devices", "plain", "counts", "", true, false},
	} {
		d := Defaults()
		d.Population, d.Privacy.Updates, d.Recommend = c.population, c.updates, c.recommend
		d = d.Complete(Basis{Schema: schema, Codec: true})
		if d.Strategy.Name != c.strategy || HasCodec(&d.Settings) != c.codec ||
			d.Compression.Sparse != c.sparse {
			t.Errorf("%+v: %+v, %+v", c, d.Strategy, d.Compression)
		}
	}
}
