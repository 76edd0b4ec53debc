<?php
// Runs Predis through Sentinels. See ../sentinel_test.go for the protocol.
declare(strict_types=1);

error_reporting(E_ALL & ~E_DEPRECATED); // Predis 1.1 is older than PHP 8
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

function inputIsClosed(): bool
{
    [$read, $none] = [[STDIN], null];
    return stream_select($read, $none, $none, 0, 10000) > 0;
}

// As in a web application, each request has a new client.
function newClient(string $port): Predis\Client
{
    $sentinels = array_map(
        fn (string $host) => "tcp://$host:$port?timeout=0.5&read_write_timeout=0.5",
        explode(' ', getenv('SENTINELS')),
    );
    $parameters = ['password' => getenv('PASSWORD'), 'timeout' => 1, 'read_write_timeout' => 4];
    return new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => $parameters]);
}

for ($writes = 0; !inputIsClosed();) {
    try {
        $client = newClient($argv[2]);
        $client->set("key$writes", 'x');
    } catch (Predis\PredisException $error) {
        fwrite(STDOUT, $error->getMessage() . "\n");
        continue;
    }
    $writes++;
    fwrite(STDOUT, "step\n");
}
if ($client->dbsize() !== $writes) {
    throw new RuntimeException('a write is lost');
}
