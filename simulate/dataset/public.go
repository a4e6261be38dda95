package dataset

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/model/recommend"
)

// loadImages reads an IDX data set: a directory with the four files of MNIST.
func loadImages(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	train, test, err := samples.FashionMNIST(s.Path)
	if err != nil {
		return nil, err
	}
	return &Dataset{Train: train, Test: test}, checkMNISTVariant(s, &train)
}

// checkMNISTVariant returns an error if MNIST's files are loaded as Fashion-MNIST, or vice versa.
func checkMNISTVariant(s DataSettings, train *datasets.Set) error {
	if which := samples.WhichMNIST(train); which != "" && which != s.Name {
		return setting.At("name",
			fmt.Errorf("the files in %s belong to the data set %s; select that data set, or use "+
				"another path", s.Path, which))
	}
	return nil
}

// loadBanking reads customers' questions as bags of hashed n-grams.
func loadBanking(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	// With 65,536 buckets, the n-grams of ten thousand short texts rarely collide.
	tokeniser := schemas.Tokeniser{Buckets: cmp.Or(s.Buckets, 1<<16), Words: cmp.Or(s.Words, 2),
		Characters: cmp.Or(s.Characters, 4)}
	train, test, _, err := samples.BANKING77(s.Path, tokeniser, cmp.Or(s.Length, 192))
	return &Dataset{Train: train, Test: test, Tables: []int{tokeniser.Buckets + 1}}, err
}

// loadShakespeare reads Shakespeare's plays as character sequences, grouped by speaking role.
func loadShakespeare(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	train, test, roles, _, err := samples.ShakespeareRoles(s.Path, cmp.Or(s.Length, 80))
	return &Dataset{Train: train, Test: test, Columns: map[string][]int32{"role": roles},
		Natural: "role"}, err
}

// loadRetail reads the Online Retail data set, for predicting a customer's next purchase from
// recent ones.
func loadRetail(_ *Loader, s DataSettings, _ uint64) (*Dataset, error) {
	if s.Form != "" && s.Form != "steps" && s.Form != "items" {
		return nil, setting.Errorf("form", " is %.40q; expected steps or items", s.Form)
	}
	length := cmp.Or(s.Length, 20)
	if length < 1 || length > 4096 {
		return nil, setting.Errorf("length", " is %d; expected 1 to 4096", length)
	}
	h, err := samples.OnlineRetail(s.Path, recommend.MinItems)
	if err != nil {
		return nil, err
	}
	customers := perWindow(h, h.User)
	d := &Dataset{Train: h.Windows(length), Columns: map[string][]int32{"customer": customers},
		Natural: "customer", Tables: []int{h.MaxItem + 1}}
	d.Test, _ = h.Queries(length, true)
	if h.Country != nil {
		d.Columns["country"] = perWindow(h, h.Country)
	}
	if s.Form != "items" {
		d.Tables = []int{h.MaxUser + 1, h.MaxItem + 1}
		recommend.WithUsers(&d.Train, customers)
		recommend.WithUsers(&d.Test, h.User)
	}
	return d, nil
}
