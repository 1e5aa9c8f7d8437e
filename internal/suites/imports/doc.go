// Package imports tests which packages may link which, including everything that they import.
package imports
