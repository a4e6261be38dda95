package dataset

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
)

// loadShoppers returns the built-in web shop sessions. Each session belongs to a region.
func loadShoppers(_ *Loader, _ DataSettings, seed uint64) (*Dataset, error) {
	schema, all, regions, err := samples.Shoppers()
	if err != nil {
		return nil, err
	}
	of := make([]int32, len(regions))
	for i, r := range regions {
		of[i] = int32(r)
	}
	return (&rowsWithOwners{schema: schema, all: all, natural: "region", owners: of}).split(seed)
}

// loadTable returns a built-in table in which each row has an owner.
func loadTable(_ *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	t, err := samples.ReadTable(s.Name)
	if err != nil {
		return nil, err
	}
	var of []int32
	for _, owner := range slices.Concat(t.TrainOwners, t.TestOwners) {
		of = append(of, int32(owner))
	}
	return (&rowsWithOwners{schema: t.Schema, all: t.Train, test: t.Test, natural: t.By, owners: of,
		names: t.Owners, validate: s.Validate}).split(seed)
}

// generateShop generates a web shop whose sessions belong to users.
func generateShop(_ *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	users, sessions := s.Users, s.Examples
	if users == 0 {
		users = 200
	}
	if sessions == 0 {
		sessions = 20_000
	}
	if sessions < 10 || sessions > maxExamples || users < 1 || users > sessions {
		return nil, setting.At("users",
			fmt.Errorf("cannot generate %d sessions for %d users; expected 10 to %d sessions, at least 1 "+
				"user, and no more users than sessions", sessions,
				users, maxExamples))
	}
	made, err := samples.GenerateShop(seed, users, max(users/4, 10), sessions)
	if err != nil {
		return nil, err
	}
	schema, all, owners, err := made.Rows()
	if err != nil {
		return nil, err
	}
	return (&rowsWithOwners{schema: schema, all: all, natural: "user", owners: owners}).split(seed)
}

// maxExamples is the maximum size of a synthetic data set.
const maxExamples = 5_000_000

// rowsWithOwners holds the rows of a schema and the owner of each row.
type rowsWithOwners struct {
	schema *schemas.Schema
	// `all` holds the rows of the main data file, and `test` holds the rows of a separate test
	// file. If `test` is nil, the test split is taken from the main file's rows.
	all, test []schemas.Row
	natural   string // name of the owner column; empty if rows have no owners
	// `owners` holds the index of each row's owner. The rows of the main data file come first. The
	// rows of the separate test file follow, if their owners are known.
	owners   []int32
	validate bool     // true if models are tested on the validation split instead of the test split
	names    []string // owner names, by index; nil if unknown
}

// split divides the rows into training, validation and test splits in the same way as a node. The
// result can be partitioned by the owner column, or by any schema column with few distinct values.
func (r *rowsWithOwners) split(seed uint64) (*Dataset, error) {
	if r.test != nil {
		// Build the customers' histories from the training and test files together, because one
		// customer may have rows in both.
		r.schema.Gather(slices.Concat(r.all, r.test))
	}
	parts, err := datasets.SplitFor(r.schema, r.all, r.test, seed)
	if err != nil {
		return nil, err
	}
	if r.validate {
		parts.Held = parts.Validation
	}
	rows := slices.Concat(r.all, r.test)
	train, test, err := labelsOnly(r.schema, parts)
	if err != nil {
		return nil, err
	}
	owned := schemas.NewHoldings(r.schema, rows)
	d := &Dataset{
		Train: train, Test: test, Columns: r.schema.Groups(parts.Train), Natural: r.natural,
		Tables: r.schema.Tables(), Schema: r.schema, features: &featureCache{}, names: r.names,
		TrainRows: parts.Train, TestRows: parts.Held,
		TestHas: owned.Before(parts.Held), ValidationRows: parts.Validation,
		ValidationHas: owned.Before(parts.Validation),
		TestsNewest:   r.test == nil && r.schema.History != nil,
	}
	if r.natural != "" {
		if d.Columns[r.natural], err = ownersOf(r.all, r.owners, parts.Train); err != nil {
			return nil, err
		}
		if d.ValidationOwners, err = ownersOf(r.all, r.owners, parts.Validation); err != nil {
			return nil, err
		}
	}
	if len(r.owners) == len(rows) {
		d.TestOwners, err = ownersOf(rows, r.owners, parts.Held)
	}
	return d, err
}

// ownersOf returns the owner of each row in a split (`part`). Rows are identified by their memory
// address, so the split must refer to the original rows, not to copies.
func ownersOf(all []schemas.Row, owners []int32, part []schemas.Row) ([]int32, error) {
	of := make(map[*float64]int32, len(all))
	for i := range all {
		of[&all[i][0]] = owners[i]
	}
	groups := make([]int32, len(part))
	for k := range part {
		owner, known := of[&part[k][0]]
		if !known {
			return nil, errors.New("a split contains a row that is not in the data set")
		}
		groups[k] = owner
	}
	return groups, nil
}

// loadSynthetic reads the FedProx paper's synthetic data set from a file, or generates it as the
// paper describes.
func loadSynthetic(_ *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	var train, test datasets.Set
	var devices samples.Owners
	var err error
	switch {
	case s.IID && (s.Alpha != 0 || s.Beta != 0):
		return nil, setting.At("iid",
			errors.New("iid gives all devices the same distribution, so it cannot be combined with alpha "+
				"or beta; remove either iid, or alpha and beta"))
	case s.Path != "":
		train, test, devices, err = samples.LEAF(s.Path)
	default:
		train, test, devices, err = samples.FedProxSynthetic(s.Alpha, s.Beta, s.IID, seed)
	}
	return &Dataset{Train: train, Test: test, Columns: map[string][]int32{"device": devices.Train},
		Natural: "device", TestOwners: devices.Test, names: devices.Names}, err
}

// generateBlobs generates clusters of points, and uses a fifth of the points for testing.
func generateBlobs(_ *Loader, s DataSettings, seed uint64) (*Dataset, error) {
	for _, n := range []*struct {
		key   string
		value *int
		usual int
		limit int
	}{{"examples", &s.Examples, 2000, maxExamples}, {"features", &s.Features, 20, 4096},
		{"classes", &s.Classes, 10, 1000}} {
		if *n.value == 0 {
			*n.value = n.usual
		}
		if *n.value < 2 || *n.value > n.limit {
			return nil, setting.Errorf(n.key, " is %d; expected 2 to %d", *n.value, n.limit)
		}
	}
	set, err := samples.Blobs(s.Examples, s.Features, s.Classes, blobDistance, seed)
	if err != nil {
		return nil, err
	}
	train, test := set.Divide(.2, seed)
	return &Dataset{Train: train, Test: test}, nil
}

// blobDistance is the distance between clusters. It makes most points separable, but not all.
const blobDistance = .6
