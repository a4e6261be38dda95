package simulate

import "choir.example/simulate/dataset"

// DataSettings selects the data of an experiment.
// See [choir.example/simulate/dataset.DataSettings].
type DataSettings = dataset.DataSettings
