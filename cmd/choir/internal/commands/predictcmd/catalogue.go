package predictcmd

import (
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// checkCatalogueFlags rejects the flags that only a node's recommender can honour.
func (c *Command) checkCatalogueFlags() error {
	for _, condition := range slices.Concat(c.Only, c.Not) {
		if !strings.Contains(condition, "=") {
			return usererr.Usage("--only and --not expect ATTRIBUTE=VALUE, but got "+condition,
				"as in --only category=vases; choir data catalogue lists the attributes")
		}
	}
	usesCatalogue := c.Only != nil || c.Not != nil || c.Titles
	switch {
	case (usesCatalogue || c.Baseline) && (c.Next != nil || c.Cover != nil):
		return usererr.Usage("--only, --not, --titles and --baseline do not apply to forecasts", "")
	case usesCatalogue && c.isModelFile():
		return usererr.Usage("--only, --not and --titles need a node, because a model file has no "+
			"catalogue", "list the items with --candidates or --exclude")
	case c.Baseline && c.isModelFile():
		return usererr.Usage("--baseline needs a node, because the baseline uses the node's rows", "")
	}
	return nil
}

// addCatalogueParameters adds the flags that are set to a request's parameters.
func (c *Command) addCatalogueParameters(parameters map[string]any) {
	if c.Only != nil {
		parameters["only"] = c.Only
	}
	if c.Not != nil {
		parameters["not"] = c.Not
	}
	if c.Titles {
		parameters["titles"] = true
	}
	if c.Baseline {
		parameters["baseline"] = true
	}
}
