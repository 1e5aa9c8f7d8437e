// Package tutorial holds no code: its tests follow the tutorial and the broker guides in templates/guides as a reader
// would. They save the files, run the commands and compare their output with the page.
package tutorial
