package data

import "choir.example/internal/data/samples"

type (
	// Table is a built-in public data set with a natural partition: each row belongs to an owner,
	// such as a help desk or a state. See [choir.example/internal/data/samples.Table].
	Table = samples.Table
	// Purchases is the built-in data set of web-shop purchases (Chen, Sain and Guo 2012).
	// See [choir.example/internal/data/samples.Purchases].
	Purchases = samples.Purchases
	// Shop is a synthetic web-shop data set. It has users, items, sessions in which a user views an
	// item, and the purchases that result from some sessions.
	// See [choir.example/internal/data/samples.Shop].
	Shop = samples.Shop
)

// Shoppers returns the built-in data set of web-shop sessions as rows, and each row's region, 1 to
// 9.
func Shoppers() (s *Schema, rows []Row, regions []int, err error) { return samples.Shoppers() }

// ShoppersSchema returns the schema of the built-in data set: web-shop sessions, and whether they
// ended in a purchase.
func ShoppersSchema() (*Schema, error) { return samples.ShoppersSchema() }

// ShoppersCSV returns the built-in data set as published: 12,330 web-shop sessions (CC BY 4.0, see
// ShoppersNotice).
func ShoppersCSV() ([]byte, error) { return samples.ShoppersCSV() }

// ShoppersNotice returns the source and licence of the built-in data set.
func ShoppersNotice() string { return samples.ShoppersNotice() }

// ReadTable returns the built-in table with the given name: questions, loans or trips.
func ReadTable(name string) (*Table, error) { return samples.ReadTable(name) }

// ReadPurchases returns the built-in purchases. See [samples.ReadPurchases].
func ReadPurchases() (*Purchases, error) { return samples.ReadPurchases() }

// TablesNotice returns the sources and licences of the built-in tables.
func TablesNotice() string { return samples.TablesNotice() }

// GenerateShop generates a synthetic web-shop data set. See [samples.GenerateShop].
func GenerateShop(seed uint64, users, items, sessions int) (*Shop, error) {
	return samples.GenerateShop(seed, users, items, sessions)
}

// ShopSchema returns the schema of the sessions in a Shop.
func ShopSchema() (*Schema, error) { return samples.ShopSchema() }

// Blobs generates examples from Gaussian clusters, for tests and quick experiments. See
// [samples.Blobs].
func Blobs(examples, features, classes int, apart float64, seed uint64) (Set, error) {
	return samples.Blobs(examples, features, classes, apart, seed)
}

// FedProxSynthetic generates the data set Synthetic(alpha, beta) of Li et al. 2020, "Federated
// Optimization in Heterogeneous Networks", §5.1, following the code in the paper's repository. See
// [samples.FedProxSynthetic].
func FedProxSynthetic(
	alpha, beta float64, iid bool, seed uint64,
) (train, test Set, owners []int32, err error) {
	return samples.FedProxSynthetic(alpha, beta, iid, seed)
}

// FashionMNIST reads Fashion-MNIST (Xiao et al. 2017), or any data set with the same four files,
// from a directory. The files may have a .gz suffix. Images have the shape height × width × 1 and
// the values pixel/255. Classes are 0 to 9.
func FashionMNIST(dir string) (train, test Set, err error) { return samples.FashionMNIST(dir) }

// WhichMNIST returns "mnist" or "fashion-mnist" depending on the training examples. The two data
// sets have the same file names and shapes, but only Fashion-MNIST has exactly 6,000 images of each
// class. See [samples.WhichMNIST].
func WhichMNIST(train *Set) string { return samples.WhichMNIST(train) }

// OnlineRetail reads the purchases of a web shop (Chen, Sain and Guo 2012) from purchases.csv in a
// directory, with or without .gz. See [samples.OnlineRetail].
func OnlineRetail(dir string, minimum int) (*Histories, error) {
	return samples.OnlineRetail(dir, minimum)
}

// BANKING77 reads questions and their intents (Casanueva et al. 2020) from train.csv and test.csv
// in a directory, with the columns text and category. See [samples.BANKING77].
func BANKING77(
	dir string, tok Tokeniser, length int,
) (train, test Set, categories []string, err error) {
	return samples.BANKING77(dir, tok, length)
}

// TinyShakespeare reads input.txt from a directory as data for a character-level language model.
// See [samples.TinyShakespeare].
func TinyShakespeare(dir string, window int) (train, validation Set, alphabet []rune, err error) {
	return samples.TinyShakespeare(dir, window)
}

// ShakespeareRoles reads the same file as TinyShakespeare, partitioned by speaking role as in LEAF
// (Caldas et al. 2018). See [samples.ShakespeareRoles].
func ShakespeareRoles(
	dir string, window int,
) (train, test Set, owners []int32, roles []string, err error) {
	return samples.ShakespeareRoles(dir, window)
}

// LEAF reads a data set that is partitioned by user, in LEAF's JSON layout (Caldas et al. 2018).
// The file holds one object with the keys train and test. See [samples.LEAF].
func LEAF(path string) (train, test Set, owners []int32, users []string, err error) {
	return samples.LEAF(path)
}
