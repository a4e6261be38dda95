package model

import "errors"

// fromGraph refuses. Web pages do without the importer, which would make them much larger.
func (trainerFormat) fromGraph() (*Network, []float32, error) {
	return nil, nil, errors.New("web pages import no graphs; take the release's int8 variant")
}
