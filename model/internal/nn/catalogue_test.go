package nn_test

import (
	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/nn"
)

func init() {
	nn.Architectures, nn.Named = catalogue.Architectures, catalogue.Named
	nn.CharLM, nn.Factorisation = catalogue.CharLM, catalogue.Factorisation
}
