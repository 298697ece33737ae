// Command divvy collects telemetry: it reads a configuration of components, runs them, and reports
// their health over HTTP.
//
//	divvy run PATH         run the configuration in a file or directory
//	divvy validate PATH    check a configuration for errors
//	divvy fmt [-w|-t] FILE write a configuration in its canonical form
//	divvy fleet COMMAND    inspect all nodes of a cluster
//	divvy demo             run a local demo cluster
package main
