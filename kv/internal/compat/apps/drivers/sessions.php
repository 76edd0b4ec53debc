<?php
// Stores PHP sessions with phpredis. See ../apps_test.go for the protocol.
declare(strict_types=1);

set_error_handler(function (int $level, string $message): never {
    throw new ErrorException($message, 0, $level);
});
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://127.0.0.1:$argv[2]");
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');
ini_set('redis.session.locking_enabled', '1');
session_id('visitor');

function inputIsClosed(): bool
{
    [$read, $none] = [[STDIN], null];
    return stream_select($read, $none, $none, 0, 10000) > 0;
}

for ($visits = 0; !inputIsClosed(); $visits++) {
    session_start();
    if (($_SESSION['visits'] ?? 0) !== $visits) {
        throw new RuntimeException("visit $visits is not recorded");
    }
    $_SESSION['visits'] = $visits + 1;
    session_write_close();
    fwrite(STDOUT, "step\n");
}
