package main

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
)

type product struct {
	ID, Name, Collection, Colour, Description string
	Euros                                     int
	chinese, goesWith                         string // used only for the synthetic visits
}

//go:embed products.csv
var productsCSV string

var catalogue, byID, collections = readCatalogue()

func readCatalogue() (all []*product, byID map[string]*product, collections []string) {
	byID = map[string]*product{}
	for _, line := range strings.Split(strings.TrimSpace(productsCSV), "\n")[1:] {
		f := strings.SplitN(line, ",", 8)
		euros, _ := strconv.Atoi(f[4])
		p := &product{ID: f[0], Name: f[1], chinese: f[2], Collection: f[3], Euros: euros,
			Colour: f[5], goesWith: f[6], Description: f[7]}
		all, byID[p.ID], collections = append(all, p), p, append(collections, p.Collection)
	}
	return all, byID, slices.Compact(collections)
}

// named stands in for a search engine. It returns the products whose names contain the query.
func named(query string) []*product {
	return slices.DeleteFunc(slices.Clone(catalogue), func(p *product) bool {
		return !strings.Contains(strings.ToLower(p.Name), strings.ToLower(query))
	})
}

func inCollection(name string) []*product {
	return slices.DeleteFunc(slices.Clone(catalogue),
		func(p *product) bool { return p.Collection != name })
}

func without(products []*product, p *product) []*product {
	return slices.DeleteFunc(products, func(other *product) bool { return other == p })
}

func ids(products []*product) []string {
	list := []string{}
	for _, p := range products {
		list = append(list, p.ID)
	}
	return list
}
