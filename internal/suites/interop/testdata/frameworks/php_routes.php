<?php
// Runs the example. On the test's routes, its work fails.
$failure = match ($_SERVER['REQUEST_URI']) {
    '/orders/failing' => 'echo "booking\n"; throw new Exception($order["id"] % 2 ? "ledger is closed" : "card declined");',
    '/orders/exit' => 'exit("no database");',
    '/orders/syntax' => '}',
    default => null,
};
if ($failure === null) {
    require __DIR__ . '/orders.php';
    return;
}
$work = 'error_log("order {$order["id"]} attempt {$_SERVER["HTTP_REDELIVER_ATTEMPT"]}"); ' . $failure;
$file = getenv('HOME') . '/failing.php';
file_put_contents($file, preg_replace('/^error_log.*$/m', $work, file_get_contents(__DIR__ . '/orders.php')));
require $file;
