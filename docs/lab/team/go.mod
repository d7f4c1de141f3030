module example.com/team

go 1.27.0

tool github.com/magefile/mage

require github.com/etcdrill/etcdrill v0.0.0

// After you have copied this directory, give the path of your clone here, and run go mod tidy.
replace github.com/etcdrill/etcdrill => ../../..
