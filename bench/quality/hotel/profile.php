<?php
if (file_exists("slow-profile")) usleep(300000);
$cache = new Memcache();
if (!$cache->connect("127.0.0.1", 24516)) http_response_code(503);
$db = new PDO("mysql:host=127.0.0.1;port=24515;dbname=hotel");
echo $db->query("select count(" . (getenv("COLUMN") ?: "room") . ") from stays")->fetchColumn();
