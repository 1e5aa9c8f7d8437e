<?php
// Run with: php -d display_errors=0 -S 127.0.0.1:8000 orders.php
ob_start();              // the first output would otherwise send the status
http_response_code(500); // until the work is done
set_exception_handler(fn (Throwable $error) => print $error);

$order = json_decode(file_get_contents('php://input'), true, flags: JSON_THROW_ON_ERROR);
error_log("order {$order['id']}"); // an exception here retries the message

http_response_code(200);
