// Package cloudwatch exports the CloudWatch metrics of AWS resources, using the exporter YACE.
//
// YACE links the clients of twelve AWS services, which add 81 MB that few users need, so it
// requires the build tag cloudwatch. Without the tag, ErrMissing is not nil and the functions are
// stubs.
package cloudwatch

// Settings configure a Client.
type Settings struct {
	Jobs      []byte // in the format of YACE's configuration file
	FIPS      bool   // use FIPS endpoints
	Debug     bool   // log requests and responses
	SnakeCase bool   // convert label names to snake case
}
