"""Reports made from run folders: the timeline picture, HTML pages, Allure results, and statistics over many runs."""
